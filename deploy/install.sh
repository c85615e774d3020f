#!/bin/sh
# Installs muster from a built clone or an unpacked release tarball.
#   PREFIX   where to install [/usr/local]
#   DESTDIR  a staging directory to prepend to all paths, for packaging
set -eu
cd "$(dirname "$0")"
[ -e bin/muster ] || cd ..
[ -e bin/muster ] || { echo "bin/muster is missing: run make build first" >&2; exit 1; }
prefix=${PREFIX:-/usr/local}
root=${DESTDIR:-}$prefix
if ! mkdir -p "$root/bin" 2>/dev/null || [ ! -w "$root/bin" ]; then
	echo "cannot write to $root/bin: run this as root, or set PREFIX" >&2
	exit 1
fi

# install replaces a file instead of writing into it, so this is safe while the daemon runs.
install -D -m 755 bin/muster "$root/bin/muster"
install -D -m 644 bin/libmesos.so "$root/lib/libmesos.so"
for unit in deploy/systemd/*.service; do
	sed "s|/usr/bin/muster|$prefix/bin/muster|g; s|/usr/share/doc/|$prefix/share/doc/|g" "$unit" |
		install -D -m 644 /dev/stdin "$root/lib/systemd/system/${unit##*/}"
done
install -D -m 644 -t "$root/share/doc/muster" README.md LICENSE
install -D -m 644 -t "$root/share/doc/muster/deploy/docs" deploy/docs/*

echo "installed $root/bin/muster"
[ -z "${DESTDIR:-}" ] || exit 0
[ ! -d /run/systemd/system ] || [ "$(id -u)" != 0 ] || systemctl daemon-reload
if [ -d /var/lib/muster ]; then
	echo "restart the daemon to use it: systemctl restart muster"
else
	echo "create a cluster with \`muster init\`, or join one with \`muster join TOKEN\`; then: systemctl enable --now muster"
fi
