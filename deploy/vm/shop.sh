#!/bin/sh
# Runs an offline shop through three boots of a VM with one disk: with the right clock, 13 months later, and in 1970.
# Each boot ends with a power failure. The steps are in shop-test.sh. Exit codes are as in run.sh.
#   shop.sh [install|later|epoch]...    only some boots; the last two continue with the disk of an earlier run
set -eu
cd "$(dirname "$0")/../.."
missing() {
	echo "the offline shop was not tested: $*" >&2
	exit 3
}
deploy/deps.sh vm || missing "the packages for the virtual machine are not installed, see above"
dir=$PWD/bin/vm
root=$dir/shop
rm -rf "$root"
mkdir -p "$root/bin" "$root/etc" "$root/sbin" "$root/var/lib/muster"
deploy/vm/kernel.sh "$dir" || missing "there is no kernel"
[ -n "${MUSTER:-}" ] || make -s muster
cp "${MUSTER:-bin/muster}" "$root/bin/muster"
cp "$(command -v busybox)" "$root/bin/busybox"
ln -s /bin/busybox "$root/sbin/modprobe"
cp deploy/vm/shop-test.sh "$root/init"
cp -L "$(command -v ip)" "$root/sbin/ip" # busybox's version cannot name both ends of a veth pair
for library in $(ldd "$root/sbin/ip" | grep -o '/[^ ]*'); do
	mkdir -p "$root/${library%/*}"
	cp -L "$library" "$root/$library"
done
(cd "$dir/kernel" && find lib/modules -name '*.ko' | grep -E '/(netfilter|802|llc|bridge|virtio|overlayfs|lib)/|/(tun|veth|virtio_blk|.*_diag|crc32c.*)\.ko' |
	grep -E 'kernel/(net|lib|fs/overlayfs|drivers/virtio)/|/(tun|veth|virtio_blk|crc32c.*)\.ko' | cpio -pdm --quiet "$root")
printf 'root:x:0:0::/:/bin/sh\nnobody:x:65534:65534::/:/bin/sh\n' >"$root/etc/passwd"
printf 'root:x:0:\nnobody:x:65534:\n' >"$root/etc/group"
echo 127.0.0.1 localhost >"$root/etc/hosts"
touch "$root/etc/resolv.conf" "$root/etc/hostname"
(cd "$root" && find . | cpio -o -H newc --quiet) >"$dir/shop.cpio"

log=$dir/shop.log
: >"$log"
settings="timeout=$((${VM_TIMEOUT:-600} / 3)) ntp=$(date -d '14 months' +%s)"
boot() { # boot STEP CLOCK
	timeout --foreground "${VM_TIMEOUT:-600}" qemu-system-x86_64 -M q35 -accel tcg,thread=single -cpu max -smp 1 -m 2048 \
		-nodefaults -no-reboot -display none -serial stdio -rtc "base=$(date -u -d "$2" +%FT%T)" \
		-drive "file=$dir/shop.disk,format=raw,if=virtio" -kernel "$dir"/kernel/boot/vmlinuz-* -initrd "$dir/shop.cpio" \
		-append "console=ttyS0 quiet panic=-1 psi=1 cgroup_no_v1=all mitigations=off step=$1 $settings" \
		</dev/null >>"$log" 2>&1 || :
	grep -aq "^VM: passed $1" "$log" && return
	tail -n 150 "$log"
	echo "FAILED in the step $1; the full log is in $log" >&2
	exit 1
}
for step in ${*:-install later epoch}; do
	case $step in
	install)
		rm -f "$dir/shop.disk"
		truncate -s 4G "$dir/shop.disk"
		mkfs.ext4 -q "$dir/shop.disk"
		boot install now
		;;
	later) boot later '13 months' ;;
	epoch) boot epoch '1970-01-01 00:00:01' ;;
	*) echo "unknown step $step" >&2 && exit 1 ;;
	esac
done
grep -a '^--- ' "$log" | tr -d '\r'
