#!/bin/sh
# Unpacks Debian's Docker and installs Docker Compose 2 into bin/docker, once. It installs no system service.
set -eu
dir=$(cd "$(dirname "$0")/../../.." && pwd)/bin/docker
unpack() {
	apt-get download -qq "$@"
	for package in *.deb; do
		dpkg -x "$package" .
		rm "$package"
	done
}
if [ ! -x "$dir/iptables/bin/iptables" ]; then
	mkdir -p "$dir/iptables/bin"
	cd "$dir/iptables"
	unpack iptables libip4tc2 libip6tc2 libxtables12
	cat >bin/iptables <<'SCRIPT'
#!/bin/sh
for lib in "${0%/*}"/../usr/lib/*-linux-*; do export LD_LIBRARY_PATH="$lib" XTABLES_LIBDIR="$lib/xtables"; done
exec "${0%/*}/../usr/sbin/iptables-legacy" "$@"
SCRIPT
	chmod +x bin/iptables
fi
[ -x "$dir/compose/bin/docker-compose" ] && exit 0
command -v micromamba >/dev/null || { echo "installing Docker Compose needs micromamba on the PATH" >&2; exit 1; }
cd "$dir"
# Debian 13 has the client in a separate package.
# shellcheck disable=SC2046
unpack docker.io containerd runc tini $(apt-cache pkgnames docker-cli | grep -x docker-cli)
micromamba create -y -q -p "$dir/compose" -c conda-forge docker-compose=2.40
