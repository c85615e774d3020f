#!/bin/sh
# Tests the package on Debian with systemd: the daemon is restarted and upgraded, the machine reboots, and the package
# is removed while tasks run. debootstrap creates the system once, in bin/vm/debian. Exit codes are as in run.sh.
#   service.sh reboot    only the reboot, with the binaries of the last `make build` instead of a package
set -eu
cd "$(dirname "$0")/../.."
missing() {
	echo "nothing was tested with systemd: $*" >&2
	exit 3
}
deploy/deps.sh vm || missing "what the virtual machine needs is not installed, see above"
dir=$PWD/bin/vm
mkdir -p "$dir"
deploy/vm/kernel.sh "$dir" || missing "there is no kernel"
deploy/vm/debian.sh "$dir/debian" >"$dir/debootstrap.log" 2>&1 ||
	missing "failed to install Debian: $(tail -n 1 "$dir/debootstrap.log")"
release() { # release NAME VERSION <BINARY
	install -D /dev/stdin "$dir/release/bin/muster"
	printf '{"version":"%s","architecture":"amd64","operations":1000}' "$2" >"$dir/release/release.json"
	tar -C "$dir" -c release | gzip -1 >"$dir/debian/opt/$1.tar.gz"
}
rm -rf "$dir/debian/muster.deb" "$dir/debian/installed"
if [ "${1:-}" = reboot ]; then
	DESTDIR=$dir/debian/installed deploy/install.sh >/dev/null
else
	make -s package
	cp bin/muster_*_amd64.deb "$dir/debian/muster.deb"
	# Releases for `muster upgrade`: this binary with another commit in its version, and a broken one.
	version=$(bin/muster version | cut -d' ' -f2)
	commit=${version#*+}
	next=$(echo "$commit" | sed 's/./f/g')
	LC_ALL=C sed "s/$commit/$next/g" bin/muster | release good "${version%+*}+$next"
	printf '#!/bin/sh\necho broken release >&2\nexit 1\n' | release broken 99.0.0
fi
cp deploy/vm/service-test.sh "$dir/debian/test"
cp deploy/vm/test.service "$dir/debian/etc/systemd/system/"
trap 'rm -f "$dir/service.disk"' EXIT
mkfs.ext4 -qF -d "$dir/debian" "$dir/service.disk" 4G >/dev/null

log=$dir/service.log
boot() { # returns when the machine reboots or powers off
	timeout --foreground "${VM_TIMEOUT:-1200}" qemu-system-x86_64 -M q35 -accel tcg,thread=single -cpu max -smp 2 -m 3072 \
		-nodefaults -no-reboot -display none -serial stdio -kernel "$dir"/kernel/boot/vmlinuz-* \
		-drive "file=$dir/service.disk,format=raw,if=none,id=root,cache=unsafe" -device nvme,drive=root,serial=root \
		-append "root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet panic=-1 mitigations=off systemd.show_status=no \
systemd.mask=serial-getty@ttyS0.service systemd.wants=test.service" </dev/null >>"$log" 2>&1 || :
}
: >"$log"
boot
! grep -aq '^VM: rebooting' "$log" || boot
if grep -aq '^VM: success' "$log"; then
	grep -a '^--- ' "$log" | tr -d '\r'
	exit 0
fi
tail -n 60 "$log"
echo "FAILED with systemd; the full log is in $log" >&2
exit 1
