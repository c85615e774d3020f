#!/bin/sh
# Unpacks Debian's Docker and installs Docker Compose 2 into bin/docker, once. It installs no system service.
set -eu
dir=$(cd "$(dirname "$0")/../../.." && pwd)/bin/docker
[ -x "$dir/compose/bin/docker-compose" ] && exit 0
command -v micromamba >/dev/null || { echo "installing Docker Compose needs micromamba on the PATH" >&2; exit 1; }
mkdir -p "$dir"
cd "$dir"
# Debian 13 has the client in a separate package.
# shellcheck disable=SC2046
apt-get download -qq docker.io containerd runc tini $(apt-cache pkgnames docker-cli | grep -x docker-cli)
for package in *.deb; do
	dpkg -x "$package" .
	rm "$package"
done
micromamba create -y -q -p "$dir/compose" -c conda-forge docker-compose=2.40
