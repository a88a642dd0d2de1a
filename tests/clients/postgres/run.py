"""Runs the tests of one driver against a new emulator. Usage: run.py COMMAND [ARGUMENT…]

The command finds the emulator through PGHOST and the related variables. The tables of schema.sql exist.
If the command prints the line `restart`, the emulator is killed and started on the same folder and port.
A line on the command's input then says that it is ready.

Each driver has the same nine tests. The first one takes a type and a text from each line of values.txt,
reads the text as a value of the driver, sends that value back, and expects the same text.
"""

import os
import subprocess
import sys
import tempfile
from contextlib import closing
from pathlib import Path

import psycopg

# The port is free, because scripts/postgres-clients.sh provides a network of its own.
PLACE = {"PGHOST": "127.0.0.1", "PGPORT": "15452", "PGUSER": "postgres", "PGDATABASE": "postgres", "TZ": "UTC"}


class Emulator:
    def __init__(self, folder: str) -> None:
        self.folder = Path(folder)
        self.start()

    def start(self) -> None:
        command = [os.environ["MERIDIAN"], "emulator", "--host-port", "127.0.0.1:0", "--rest-port", "0"]
        command += ["--pg-listen", "{PGHOST}:{PGPORT}".format(**PLACE), "--data", str(self.folder)]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        log = ""
        for line in self.process.stdout or ():
            if "emulator running" in line:
                # The rest of the log must not fill the pipe.
                self.relay = subprocess.Popen(["cat"], stdin=self.process.stdout, stdout=sys.stderr)
                return
            log += line
        sys.exit(f"the emulator has ended before it was ready:\n{log}")

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
        self.relay.wait()


def main() -> int:
    for name in [name for name in os.environ if name.startswith("PG")]:
        del os.environ[name]
    os.environ.update(PLACE)
    with tempfile.TemporaryDirectory() as folder, closing(Emulator(folder)) as emulator:
        with psycopg.connect(autocommit=True) as connection:
            connection.execute(Path(__file__).with_name("schema.sql").read_bytes())
        with subprocess.Popen(sys.argv[1:], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as tests:
            for line in tests.stdout or ():
                if line == "restart\n":
                    emulator.close()
                    emulator.start()
                    print("ready", file=tests.stdin, flush=True)
                else:
                    print(line, end="", flush=True)
        return tests.returncode


if __name__ == "__main__":
    sys.exit(main())
