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
if [ ! -x "$dir/iptables/bin/ip6tables" ]; then
	mkdir -p "$dir/iptables/bin"
	cd "$dir/iptables"
	unpack iptables libip4tc2 libip6tc2 libmnl0 libnftnl11 libxtables12
	cat >bin/iptables <<'SCRIPT'
#!/bin/sh
for lib in "${0%/*}"/../usr/lib/*-linux-*; do export LD_LIBRARY_PATH="$lib" XTABLES_LIBDIR="$lib/xtables"; done
exec "${0%/*}/../usr/sbin/iptables-legacy" "$@"
SCRIPT
	# In iptables 1.8.9, ip6tables-legacy -C finds rules that do not exist, so Docker would omit some.
	sed s/iptables-legacy/ip6tables-nft/ bin/iptables >bin/ip6tables
	chmod +x bin/iptables bin/ip6tables
fi
[ -x "$dir/compose/bin/docker-compose" ] && exit 0
command -v micromamba >/dev/null || { echo "installing Docker Compose needs micromamba on the PATH" >&2; exit 1; }
cd "$dir"
# Debian 13 has the client in a separate package.
# shellcheck disable=SC2046
unpack docker.io containerd runc tini $(apt-cache pkgnames docker-cli | grep -x docker-cli)
micromamba create -y -q -p "$dir/compose" -c conda-forge docker-compose=2.40
