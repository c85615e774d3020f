#!/bin/sh
# Prints the licenses of the third-party software in muster, its shim, muster-net and libmesos.so.
# It fails if a Go module has no license file.
set -eu
cd "$(dirname "$0")/.."
heading() { printf '\n==== %s ====\n\n' "$1"; }
modules() { go list -deps -f '{{with .Module}}{{if not .Main}}{{.Path}} {{.Version}} {{.Dir}}{{end}}{{end}}' "$@"; }

heading "Go $(go env GOVERSION)"
cat "$(go env GOROOT)/LICENSE"
heading "GNU C Library (statically linked into the container shim)"
echo "Copyright Free Software Foundation, Inc. and others. See /usr/share/common-licenses/LGPL-2.1."
heading "Web UI"
cat node/api/ui/web/THIRD-PARTY-LICENSES

list=$(CGO_ENABLED=0 modules ./cmd/muster ./cmd/muster-net &&
	CGO_ENABLED=1 modules -tags "netgo osusergo runc_nocriu" ./cmd/muster-shim ./cmd/libmesos)
echo "$list" | LC_ALL=C sort -u | while read -r path version dir; do
	files=$(find "$dir" -maxdepth 1 -type f \( -iname 'licen[sc]e*' -o -iname 'copying*' -o -iname 'notice*' \) | LC_ALL=C sort)
	if [ -z "$files" ]; then
		echo "$path has no license file" >&2
		exit 1
	fi
	heading "$path $version"
	echo "$files" | xargs -d '\n' cat
done
