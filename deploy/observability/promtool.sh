#!/bin/sh
# Provides bin/clients/promtool for testing the alert rules. It uses the one on the PATH, or extracts Debian's without
# installing the server. With the argument "prometheus", it provides the server in the same way.
set -eu
cd "$(dirname "$0")/../.."
program=${1:-promtool}
to=$PWD/bin/clients/$program
[ ! -x "$to" ] || exit 0
mkdir -p bin/clients
if found=$(command -v "$program"); then
	ln -sf "$found" "$to"
	exit 0
fi
part=$(mktemp -d)
trap 'rm -rf "$part"' EXIT
fetch() { (cd "$part" && apt-get download -qq -o APT::Sandbox::User=root prometheus); }
fetch 2>/dev/null || { apt-get update -qq && fetch; } || { echo "install $program (Debian package prometheus)" >&2; exit 1; }
dpkg-deb -x "$part"/prometheus_*.deb "$part"
mv "$part/usr/bin/$program" "$to"
