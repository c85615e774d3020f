#!/bin/sh
# Unpacks Debian's cloud kernel into DIR/kernel if it is not there yet. The kernel is never installed.
#   kernel.sh DIR
set -eu
cd "$1"
! ls kernel/boot/vmlinuz-* >/dev/null 2>&1 || exit 0
rm -rf kernel kernel.partial
find_package() { apt-cache depends linux-image-cloud-amd64 | sed -n 's/.*Depends: \(linux-image-[0-9].*\)/\1/p' | head -1; }
package=$(find_package)
[ -n "$package" ] || { apt-get update -qq && package=$(find_package); } || :
[ -n "$package" ] || { echo "apt cannot find the package linux-image-cloud-amd64" >&2; exit 1; }
apt-get download -qq -o APT::Sandbox::User=root "$package"
dpkg-deb -x "$package"_*.deb kernel.partial
mv kernel.partial kernel
rm "$package"_*.deb
