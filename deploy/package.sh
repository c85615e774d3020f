#!/bin/sh
# Builds bin/muster_VERSION_ARCH.deb with bin/muster, the systemd units, bin/libmesos.so, the manual, alert rules, a
# dashboard, man pages and shell completions.
set -eu
umask 022
cd "$(dirname "$0")/.."
deploy/checktoolchain.sh bin/muster bin/libmesos.so
described=$(git describe --always --dirty --exclude '*' 2>/dev/null || echo unknown)
# The commit time orders the builds of one release. A tilde sorts 1.2.0-rc1 before 1.2.0 (Debian Policy 5.6.12).
built=$(git log -1 --format=%cd --date=format:%Y%m%d%H%M 2>/dev/null || date +%Y%m%d%H%M)
version=$(sed 's/-/~/' cmd/muster/VERSION)+$built.$(echo "$described" | tr -- - .)
maintainer="${DEBFULLNAME:-muster maintainers} <${DEBEMAIL:-$(git log -1 --format=%ae 2>/dev/null || echo muster@example.org)}>"
export SOURCE_DATE_EPOCH="${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || date +%s)}"
arch=${GOARCH:-$(dpkg --print-architecture)} # Debian and Go use the same names for amd64 and arm64
muster=bin/muster # command that runs the binary on this machine
[ "$arch" = "$(dpkg --print-architecture)" ] || muster="qemu-aarch64 bin/muster"
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
chmod 755 "$root"

install -D -m 755 bin/muster "$root/usr/bin/muster"
install -D -m 644 bin/libmesos.so "$root/usr/lib/libmesos.so"
install -D -m 644 -t "$root/lib/systemd/system" deploy/systemd/*.service
install -D -m 644 -t "$root/lib/systemd/network" deploy/systemd/*.network
install -D -m 644 -t "$root/lib/udev/rules.d" deploy/systemd/*.rules
install -D -m 644 -t "$root/usr/share/doc/muster" README.md
mkdir "$root/usr/share/doc/muster/deploy"
cp -r --no-preserve=mode deploy/docs deploy/examples "$root/usr/share/doc/muster/deploy"
install -D -m 644 -t "$root/usr/share/doc/muster/deploy/observability" deploy/observability/muster.rules.yaml deploy/observability/muster.dashboard.json
install -D -m 644 -t "$root/usr/share/muster/schemas" deploy/schemas/*.schema.json
$muster manual "$root/usr/share/man/man1"
chmod 644 "$root"/usr/share/man/man1/*
gzip -9n "$root"/usr/share/man/man1/*
complete() { # complete SHELL FILE
	$muster completion "$1" | install -D -m 644 /dev/stdin "$root/usr/share/$2"
}
complete bash bash-completion/completions/muster
complete zsh zsh/vendor-completions/_muster
complete fish fish/vendor_completions.d/muster.fish
doc=$root/usr/share/doc/muster
cat >"$doc/copyright" <<COPYRIGHT
muster
Copyright $(date -u -d "@$SOURCE_DATE_EPOCH" +%Y) The muster authors

Licensed under the Apache License, Version 2.0. On Debian systems, its text is
in /usr/share/common-licenses/Apache-2.0.

The binaries include third-party software. Its copyright notices and licenses
are in /usr/share/doc/muster/third-party-licenses.gz.
COPYRIGHT
deploy/licenses.sh >"$doc/third-party-licenses"
cat >"$doc/changelog" <<CHANGELOG
muster ($version) unstable; urgency=medium

  * Build of $described.
  * Upgrade notes: /usr/share/doc/muster/deploy/docs/operations/upgrade-notes.md

 -- $maintainer  $(date -u -R -d "@$SOURCE_DATE_EPOCH")
CHANGELOG
gzip -9n "$doc/third-party-licenses" "$doc/changelog"
install -D -m 644 /dev/stdin "$root/usr/share/lintian/overrides/muster" <<'OVERRIDES'
# muster is a static Go binary, so that the same file runs on every distribution.
muster: statically-linked-binary [usr/bin/muster]
# Java frameworks load the library by Mesos's file name. Nothing links against it.
muster: shared-library-lacks-version *
muster: package-name-doesnt-match-sonames *
OVERRIDES
# postinst copies the template. As a conffile, each change to it would make dpkg prompt on every configured node.
install -D -m 644 -t "$root/usr/share/muster" deploy/packaging/muster.yaml
mkdir -p "$root/etc/muster"
mkdir "$root/DEBIAN"
# Mesos's package has a libmesos.so at the same place. Where both are installed, frameworks use this one.
cat >"$root/DEBIAN/control" <<CONTROL
Package: muster
Version: $version
Architecture: $arch
Maintainer: $maintainer
Section: admin
Depends: libc6 (>= 2.17)
Recommends: ca-certificates
Replaces: mesos
Suggests: bash-completion, busybox, catatonit (>= 0.1.7), iptables, nftables (>= 1.0.1)
Priority: optional
Installed-Size: $(du -sk "$root/usr" | cut -f1)
Description: peer-to-peer cluster for containers, services and jobs
 muster runs containers, services, scheduled jobs and Apache Mesos frameworks
 on Linux machines. Every node runs the same daemon, and there is no master to
 set up.
CONTROL
# An upgrade restarts the daemon. Running tasks are not affected.
cat >"$root/DEBIAN/postinst" <<'POSTINST'
#!/bin/sh
set -e
[ "$1" = configure ] || exit 0
settings=$DPKG_ROOT/etc/muster/muster.yaml
[ -e "$settings" ] || [ -L "$settings" ] || install -D -m 644 "$DPKG_ROOT/usr/share/muster/muster.yaml" "$settings"
[ -d "$DPKG_ROOT/run/systemd/system" ] || exit 0
systemctl daemon-reload
! systemctl -q is-active systemd-networkd || networkctl reload || echo "muster: failed to reload systemd-networkd" >&2
deb-systemd-invoke try-restart muster.service # unless the administrator's policy-rc.d forbids it
[ -d /var/lib/muster ] || echo "create a cluster with \`muster init --start\`, or join one with \`muster join --start TOKEN\`"
POSTINST
cat >"$root/DEBIAN/prerm" <<'PRERM'
#!/bin/sh
set -e
[ "$1" = remove ] || exit 0
[ ! -d /run/systemd/system ] || deb-systemd-invoke stop muster.service
if [ -d /run/systemd/system ] || [ -d /var/lib/muster ]; then
	muster node purge </dev/null # stop the tasks, which would otherwise be orphaned
fi
[ ! -d /run/systemd/system ] || deb-systemd-invoke stop muster-tasks.service
PRERM
# By the time postrm runs, dpkg has removed the binary that reads muster.yaml, so custom data directories are unknown.
cat >"$root/DEBIAN/postrm" <<'POSTRM'
#!/bin/sh
set -e
[ ! -d /run/systemd/system ] || systemctl daemon-reload
[ "$1" = purge ] || exit 0
discard() { # discard DIR WHAT
	[ -e "$1" ] || return 0
	echo "muster: deleting $1: $2"
	rm -rf --one-file-system "$1" || echo "muster: not all of $1 could be deleted" >&2
}
if [ -e /var/lib/muster/identity ]; then
	echo "muster: this node is still a member of its cluster: run \`muster node rm\` on another node"
fi
discard /var/lib/muster "this node's key, replicated state, sandboxes, images and persistent volumes"
discard /etc/muster "settings and secrets"
rm -f /etc/systemd/system/multi-user.target.wants/muster.service
POSTRM
echo 'activate-noawait ldconfig' >"$root/DEBIAN/triggers"
(cd "$root" && find lib usr -type f -print0 | LC_ALL=C sort -z | xargs -0 md5sum >DEBIAN/md5sums)
chmod 755 "$root/DEBIAN/postinst" "$root/DEBIAN/prerm" "$root/DEBIAN/postrm"
rm -f "bin/muster_"*"_$arch.deb"
dpkg-deb --root-owner-group --build "$root" "bin/muster_${version}_$arch.deb"
