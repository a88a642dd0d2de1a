#!/bin/sh
# Starts the emulator in its image. This file is the entrypoint, and both ./gateway_main and
# ./emulator_main, which are the programs in Google's image.

# Google's image has no entrypoint, so commands written for it begin with the program.
case ${1:-} in
gateway_main | emulator_main | */gateway_main | */emulator_main) shift ;;
esac
# A published port does not reach the container's localhost. Later flags override this address.
exec meridian emulator --host-port 0.0.0.0:9010 "$@"
