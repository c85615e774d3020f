#!/bin/sh
# Runs Kubernetes in a VM that has only cgroup v2. The steps are in kubernetes-test.sh. Exit codes are as in run.sh.
set -eu
cd "$(dirname "$0")/../.."
missing() {
	echo "Kubernetes on cgroup v2 was not tested: $*" >&2
	exit 3
}
deploy/deps.sh vm || missing "the packages for the virtual machine are not installed, see above"
deploy/e2e/kubernetes/install.sh
dir=$PWD/bin/vm
work=$dir/kubernetes
root=$work/root
rm -rf "$work"
trap 'rm -rf "$work"' EXIT
mkdir -p "$root/bin" "$root/etc" "$root/lib64" "$root/sbin" "$work/files"
deploy/vm/kernel.sh "$dir" || missing "there is no kernel"

cp bin/muster bin/kubernetes/kubectl "$work/files"
CGO_ENABLED=0 go run -trimpath ./deploy/vm/preload bin "$work/files" >"$work/files/image"
truncate -s 16G "$work/disk"
mkfs.ext4 -q -d "$work/files" "$work/disk"

cp "$(command -v busybox)" "$root/bin/busybox"
cp -L /lib64/ld-linux-x86-64.so.2 "$root/lib64" # kubectl needs the loader, but no library
ln -s /bin/busybox "$root/sbin/modprobe"
cp deploy/vm/kubernetes-test.sh "$root/init"
modules='/(netfilter|802|llc|bridge|virtio|overlayfs|lib)/|/(tun|veth|dummy|virtio_blk|.*_diag|crc32c.*)\.ko'
(cd "$dir/kernel" && find lib/modules -name '*.ko' | grep -E "$modules" | cpio -pdm --quiet "$root")
printf 'root:x:0:0::/:/bin/sh\nnobody:x:65534:65534::/:/bin/sh\n' >"$root/etc/passwd"
printf 'root:x:0:\nnobody:x:65534:\n' >"$root/etc/group"
echo 127.0.0.1 localhost >"$root/etc/hosts"
touch "$root/etc/resolv.conf" "$root/etc/hostname"
(cd "$root" && find . | cpio -o -H newc --quiet) >"$work/initrd"

log=$dir/kubernetes.log
# With -icount, the VM's clock counts instructions, so slow emulation does not trigger timeouts in Kubernetes.
timeout --foreground "${VM_TIMEOUT:-3600}" qemu-system-x86_64 -M q35 -accel tcg -icount shift=0 -cpu Nehalem -smp 1 -m 3072 \
	-nodefaults -no-reboot -display none -serial stdio -drive "file=$work/disk,format=raw,if=virtio,cache=unsafe" \
	-kernel "$dir"/kernel/boot/vmlinuz-* -initrd "$work/initrd" \
	-append "console=ttyS0 quiet panic=-1 psi=1 cgroup_no_v1=all mitigations=off timeout=180" \
	</dev/null >"$log" 2>&1 || :
if ! grep -aq '^VM: passed' "$log"; then
	tail -n 150 "$log"
	echo "FAILED; the full log is in $log" >&2
	exit 1
fi
grep -a '^--- ' "$log" | tr -d '\r'
