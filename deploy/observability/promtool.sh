#!/bin/sh
# Provides bin/clients/promtool for testing the alert rules. It uses the one on the PATH, or extracts Debian's without
# installing the server.
set -eu
cd "$(dirname "$0")/../.."
to=$PWD/bin/clients/promtool
[ ! -x "$to" ] || exit 0
mkdir -p bin/clients
if found=$(command -v promtool); then
	ln -sf "$found" "$to"
	exit 0
fi
part=$(mktemp -d)
trap 'rm -rf "$part"' EXIT
fetch() { (cd "$part" && apt-get download -qq -o APT::Sandbox::User=root prometheus); }
fetch 2>/dev/null || { apt-get update -qq && fetch; } || { echo "install promtool (Debian package prometheus)" >&2; exit 1; }
dpkg-deb -x "$part"/prometheus_*.deb "$part"
mv "$part/usr/bin/promtool" "$to"
