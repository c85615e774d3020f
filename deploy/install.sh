#!/bin/sh
# Installs muster from a built clone or an unpacked release tarball.
#   PREFIX   where to install [/usr/local]
#   DESTDIR  a staging directory to prepend to all paths, for packaging
set -eu
umask 022
fail() {
	echo "$*" >&2
	exit 1
}
prefix=${PREFIX:-/usr/local}
case $prefix in # it is written into the systemd units, unquoted
[!/]* | *[!A-Za-z0-9/._+-]*) fail "PREFIX \"$prefix\" must be an absolute path of letters, digits and the characters /._+-" ;;
esac
prefix=${prefix%/}
case ${DESTDIR:-/} in
/*) stage=${DESTDIR:-} ;;
*) stage=$PWD/$DESTDIR ;;
esac
root=$stage$prefix

cd "$(dirname "$0")"
[ -d deploy ] || cd .. # the script is at the top of a tarball, and in deploy/ of a clone
for file in bin/muster bin/libmesos.so; do
	[ -e $file ] || fail "$file is missing: run make build first"
done
if [ -z "${DESTDIR:-}" ] && ! bin/muster version >/dev/null 2>&1; then
	fail "bin/muster does not run on this machine: check that it was built for $(uname -m)"
fi
if ! mkdir -p "$root/bin" 2>/dev/null || [ ! -w "$root/bin" ]; then
	fail "cannot write to $root/bin: run this as root, or set PREFIX"
fi

# install replaces a file instead of writing into it, so this is safe while the daemon runs.
install -D -m 755 bin/muster "$root/bin/muster"
install -D -m 644 bin/libmesos.so "$root/lib/libmesos.so"
for unit in deploy/systemd/*.service; do
	sed "s|/usr/bin/muster|$prefix/bin/muster|g; s|/usr/share/doc/|$prefix/share/doc/|g" "$unit" |
		install -D -m 644 /dev/stdin "$root/lib/systemd/system/${unit##*/}"
done
install -D -m 644 -t "$root/lib/systemd/network" deploy/systemd/*.network
install -D -m 644 -t "$root/lib/udev/rules.d" deploy/systemd/*.rules
install -D -m 644 -t "$root/share/muster/schemas" deploy/schemas/*.schema.json
doc=$root/share/doc/muster
install -D -m 644 -t "$doc" README.md LICENSE
[ ! -e third-party-licenses ] || install -m 644 -t "$doc" third-party-licenses
install -D -m 644 -t "$doc/deploy/observability" deploy/observability/muster.rules.yaml deploy/observability/muster.dashboard.json
rm -rf "$doc/deploy/docs" # pages that this release has renamed must not remain
cp -r --no-preserve=mode deploy/docs deploy/examples "$doc/deploy"
if [ -d share ]; then # a tarball has man pages and shell completion
	rm -f "$root"/share/man/man1/muster.1 "$root"/share/man/man1/muster-*.1
	cp -r --no-preserve=mode share/. "$root/share"
fi
settings=$stage/etc/muster/muster.yaml # the daemon reads this path with any prefix
if [ ! -e "$settings" ] && [ ! -L "$settings" ]; then
	sed "s|/usr/share/doc/|$prefix/share/doc/|" deploy/packaging/muster.yaml | install -D -m 644 /dev/stdin "$settings" ||
		echo "failed to create $settings: create it as root if this machine will be a node" >&2
fi

echo "installed $root/bin/muster"
[ -z "${DESTDIR:-}" ] || exit 0
if [ -d /run/systemd/system ] && [ "$(id -u)" = 0 ]; then
	systemctl daemon-reload
	! systemctl -q is-active systemd-networkd || networkctl reload || echo "failed to reload systemd-networkd" >&2
fi
if [ -d /var/lib/muster ]; then
	echo "restart the daemon to use it: systemctl restart muster"
else
	muster=muster
	[ "$prefix" = /usr ] || muster=$prefix/bin/muster # on RHEL, sudo does not search /usr/local/bin
	echo "create a cluster with \`$muster init --start\`, or join one with \`$muster join --start TOKEN\`"
fi
