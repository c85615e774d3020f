#!/bin/sh
# Runs the container probe in Docker, and compares its output with the recording against which CI tests muster.
# Exit codes are as in run.sh.
#   docker.sh [update]    rewrite the recording instead
set -eu
cd "$(dirname "$0")/../.."
missing() {
	echo "the probe did not run in Docker: $*" >&2
	exit 3
}
deploy/deps.sh vm || missing "the packages for the virtual machine are not installed, see above"
dir=$PWD/bin/vm
root=$dir/docker
probe=deploy/e2e/compose/testdata/probe
mkdir -p "$dir"
deploy/vm/kernel.sh "$dir" || missing "there is no kernel"
DEBIAN=trixie deploy/vm/debian.sh "$root" busybox-static docker-cli docker-compose docker.io iproute2 iptables kmod \
	>"$dir/debootstrap.log" 2>&1 || missing "failed to install Debian: $(tail -n 1 "$dir/debootstrap.log")"
cp -au "$dir/kernel/lib/modules" "$root/usr/lib/"
chroot "$root" depmod "$(ls "$dir/kernel/lib/modules")"

cp deploy/vm/docker-test.sh "$root/test"
cp deploy/vm/test.service "$root/etc/systemd/system/"
cp --remove-destination "$probe/resolv.conf" "$root/etc/"
cp "$probe/compose.yaml" "$root/"
(cd "$probe" && cat compose.yaml probe.sh resolv.conf) | sha256sum | cut -d" " -f1 >"$root/inputs"
deploy/vm/image.sh probe amd64 "$(command -v busybox)" "$probe/probe.sh" >"$root/probe.tar"
trap 'rm -f "$dir/docker.disk"' EXIT
mkfs.ext4 -qF -d "$root" "$dir/docker.disk" 4G >/dev/null

# The VM has no network card. It writes the probe's output to its second serial port.
log=$dir/docker.log
timeout --foreground "${VM_TIMEOUT:-1200}" qemu-system-x86_64 -M q35 -accel tcg -cpu max -smp 1 -m 1536 \
	-nodefaults -no-reboot -display none -serial stdio -serial "file:$dir/docker.serial" \
	-kernel "$dir"/kernel/boot/vmlinuz-* \
	-drive "file=$dir/docker.disk,format=raw,if=none,id=root,cache=unsafe" -device nvme,drive=root,serial=root \
	-append "root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet panic=-1 mitigations=off systemd.show_status=no \
systemd.mask=serial-getty@ttyS0.service systemd.wants=test.service" </dev/null >"$log" 2>&1 || :
if ! grep -aq '^VM: success' "$log"; then
	tail -n 100 "$log"
	echo "FAILED to run the probe in Docker; the full log is in $log" >&2
	exit 1
fi

tr -d '\r' <"$dir/docker.serial" >"$dir/docker.txt"
if [ "${1:-}" = update ]; then
	cp "$dir/docker.txt" "$probe/docker.txt"
elif ! diff -u -I '^#' "$probe/docker.txt" "$dir/docker.txt"; then
	echo "FAILED: Docker's output differs from the recording; rewrite it with make test-docker UPDATE=1" >&2
	exit 1
fi
head -n 1 "$dir/docker.txt"
