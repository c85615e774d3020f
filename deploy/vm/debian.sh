#!/bin/sh
# Creates a Debian system with systemd in DIR, unless it already exists with these packages. DEBIAN selects the release.
#   debian.sh DIR [PACKAGE...]
set -eu
root=$1
shift
[ ! -e "$root/ready" ] || [ "$(cat "$root/ready")" != "$*" ] || exit 0
rm -rf "$root"
debootstrap --variant=minbase --include=systemd,systemd-sysv,dbus,procps "${DEBIAN:-bookworm}" "$root"
if [ $# -gt 0 ]; then
	printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$root/usr/sbin/policy-rc.d" # start no service on this machine
	install="apt-get install -y --no-install-recommends -o Dpkg::Options::=--force-unsafe-io"
	chroot "$root" $install --download-only "$@"
	# The namespace keeps the packages' scripts away from this machine's firewall.
	DEBIAN_FRONTEND=noninteractive unshare --net chroot "$root" $install "$@"
	rm "$root/usr/sbin/policy-rc.d"
fi
cd "$root"
rm -rf usr/share/doc usr/share/locale usr/share/man var/cache/apt var/lib/apt/lists
echo "$*" >ready
