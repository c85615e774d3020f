#!/bin/sh
# Tests the package on Debian with systemd: the daemon is started, restarted, upgraded and removed while tasks run.
# debootstrap creates the system once, in bin/vm/debian. Like run.sh, it exits with 1 on failure and with 3 if the VM is
# unavailable.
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
make -s package
cp bin/muster_*_amd64.deb "$dir/debian/muster.deb"
# Releases for `muster upgrade`: this binary with another commit in its version, and a broken one.
release() { # release NAME VERSION <BINARY
	install -D /dev/stdin "$dir/release/bin/muster"
	printf '{"version":"%s","architecture":"amd64","operations":1000}' "$2" >"$dir/release/release.json"
	tar -C "$dir" -c release | gzip -1 >"$dir/debian/opt/$1.tar.gz"
}
version=$(bin/muster version | cut -d' ' -f2)
commit=${version#*+}
next=$(echo "$commit" | sed 's/./f/g')
LC_ALL=C sed "s/$commit/$next/g" bin/muster | release good "${version%+*}+$next"
printf '#!/bin/sh\necho broken release >&2\nexit 1\n' | release broken 99.0.0
cp deploy/vm/service-test.sh "$dir/debian/test"
cat >"$dir/debian/init" <<'INIT'
#!/bin/sh
# Move to a tmpfs, because containers cannot pivot_root away from an initramfs.
mkdir /new
mount -t tmpfs -o size=1500m,mode=755 tmpfs /new
cp -a /bin /boot /etc /home /lib* /media /mnt /opt /root /run /sbin /srv /usr /var /muster.deb /test /new/
mkdir /new/proc /new/sys /new/dev
mkdir -m 1777 /new/tmp
exec switch_root /new /sbin/init
INIT
chmod +x "$dir/debian/init" "$dir/debian/test"
cp deploy/vm/test.service "$dir/debian/etc/systemd/system/"
mkdir -p "$dir/debian/etc/systemd/system/default.target.wants"
ln -sf ../test.service "$dir/debian/etc/systemd/system/default.target.wants/test.service"
(cd "$dir/debian" && find . | cpio -o -H newc --quiet) >"$dir/debian.cpio"

log=$dir/service.log
timeout --foreground "${VM_TIMEOUT:-1200}" qemu-system-x86_64 -M q35 -accel tcg,thread=single -cpu max -smp 2 -m 3072 \
	-nodefaults -no-reboot -display none -serial stdio \
	-kernel "$dir"/kernel/boot/vmlinuz-* -initrd "$dir/debian.cpio" \
	-append "console=ttyS0 quiet panic=-1 systemd.show_status=no" </dev/null >"$log" 2>&1 || :
if grep -q '^VM: success' "$log"; then
	grep -a '^--- ' "$log" | tr -d '\r'
	exit 0
fi
tail -n 60 "$log"
echo "FAILED with systemd; the full log is in $log" >&2
exit 1
