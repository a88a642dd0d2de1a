#!/usr/bin/env bash
# Makes a tarball, and on Debian a .deb, from a binary: package.sh BINARY DIR
#
# Both have the binary, its man pages, the completions of bash, zsh and fish, the systemd unit with a
# sample of its configuration, the script for certificates, the files for HAProxy, Prometheus and
# Grafana, and the licence.
# PACKAGE_LEVEL sets the compression, from 1 to 9.
set -euo pipefail
umask 022

binary=$(realpath "$1") out=$2
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
level=${PACKAGE_LEVEL:-9}
if [[ $("$binary" --version) == *'features: plants'* || $(ldd "$binary") =~ librocksdb|libstdc ]]; then
    echo "package: $1 can plant faults, or needs a shared RocksDB or C++ library; use the binary of 'make release'" >&2
    exit 1
fi
version=$("$binary" --version | awk 'NR == 1 { print $2 }')
name=meridian-$version-$(uname -m)-linux
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$out"

tree=$work/$name
mkdir -p "$tree/bin" "$tree/share/man/man1" "$tree/share/completions" "$tree/share/meridian"
strip --strip-debug -o "$tree/bin/meridian" "$binary"
"$binary" pages "$work/pages"
cp "$work/pages"/*.1 "$tree/share/man/man1"
cp "$work/pages"/{meridian.bash,_meridian,meridian.fish} "$tree/share/completions"
samples=("$root/deploy"/{meridian.toml,haproxy.cfg,alerts.yaml,grafana.json})
cp "$root/deploy/meridian.service" "$root/scripts/certificates.sh" "${samples[@]}" "$root/LICENSE" "$tree/share/meridian"
chmod -R u=rwX,go=rX "$tree"
tar -C "$work" --owner=0 --group=0 --numeric-owner -c "$name" | gzip "-$level" > "$out/$name.tar.gz"
echo "$out/$name.tar.gz"

command -v dpkg-deb > /dev/null || exit 0
if ! command -v dpkg-shlibdeps > /dev/null; then
    echo "package: no .deb, because dpkg-shlibdeps is missing; install dpkg-dev" >&2
    exit 0
fi
deb=$work/deb
mkdir -p "$deb/DEBIAN" "$deb/usr/bin" "$deb/usr/share/man/man1" "$deb/usr/share/doc/meridian" \
    "$deb/usr/share/bash-completion/completions" "$deb/usr/share/zsh/vendor-completions" \
    "$deb/usr/share/fish/vendor_completions.d" "$deb/lib/systemd/system" "$deb/usr/lib/sysusers.d"
cp "$tree/bin/meridian" "$deb/usr/bin"
cp "$tree/share/man/man1"/*.1 "$deb/usr/share/man/man1"
cp "$root/LICENSE" "$deb/usr/share/doc/meridian/copyright"
cp "${samples[@]}" "$deb/usr/share/doc/meridian"
install -D -t "$deb/usr/share/meridian" "$root/scripts/certificates.sh"
cp "$work/pages/meridian.bash" "$deb/usr/share/bash-completion/completions/meridian"
cp "$work/pages/_meridian" "$deb/usr/share/zsh/vendor-completions"
cp "$work/pages/meridian.fish" "$deb/usr/share/fish/vendor_completions.d"
sed 's#/usr/local/bin#/usr/bin#' "$root/deploy/meridian.service" > "$deb/lib/systemd/system/meridian.service"
echo 'u meridian - - /var/lib/meridian' > "$deb/usr/lib/sysusers.d/meridian.conf"
cat > "$deb/DEBIAN/postinst" <<'END'
#!/bin/sh
# Creates the user of the service, and a folder for its settings and keys.
set -e
if command -v systemd-sysusers > /dev/null; then
    systemd-sysusers meridian.conf
elif ! getent passwd meridian > /dev/null; then
    useradd --system --user-group --home-dir /var/lib/meridian --shell /usr/sbin/nologin meridian
fi
[ -d /etc/meridian ] || install -d -m 0750 -g meridian /etc/meridian
END
chmod 0755 "$deb/DEBIAN/postinst"
chmod -R u=rwX,go=rX "$deb"
# dpkg-shlibdeps finds the oldest library versions that have the binary's symbols. It runs only in a
# folder with debian/control. The system's libraries come first, because a newer compiler may have
# installed a libgcc_s that belongs to no package.
mkdir "$work/debian"
touch "$work/debian/control"
system=/lib/$(dpkg-architecture -qDEB_HOST_MULTIARCH)
libraries=$(cd "$work" && dpkg-shlibdeps -O --warnings=1 "-l$system" "$deb/usr/bin/meridian")
architecture=$(dpkg --print-architecture)
cat > "$deb/DEBIAN/control" <<END
Package: meridian
Version: $version
Architecture: $architecture
Maintainer: The Meridian project <meridian@localhost>
Installed-Size: $(du -sk --apparent-size "$deb" | cut -f1)
Depends: ${libraries#shlibs:Depends=}, passwd
Recommends: ca-certificates, openssl
Section: database
Priority: optional
Description: SQL database with external consistency
 SQL over Paxos groups, two-phase commit and clocks with error bounds. One
 binary has the server, the shell, the simulator and the emulator of Cloud
 Spanner.
END
dpkg-deb --root-owner-group -Zgzip "-z$level" --build "$deb" "$out/meridian_${version}_$architecture.deb" > /dev/null
echo "$out/meridian_${version}_$architecture.deb"
