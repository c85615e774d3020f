#!/bin/sh
# Fails unless the toolchain of go.mod, or a newer one, has built each binary: checktoolchain.sh FILE…
set -eu
wanted=$(sed -n 's/^toolchain \(go[^ ]*\).*/\1/p' "$(dirname "$0")/../go.mod")
[ -n "$wanted" ] || { echo "go.mod has no toolchain line" >&2; exit 1; }
for file; do
	built=$(GOTOOLCHAIN=local go version "$file" | sed -n 's/.*: \(devel \)\{0,1\}\(go[0-9][0-9a-z.]*\).*/\2/p')
	if [ "$(printf '%s\n' "$wanted" "$built" | sort -V | head -n 1)" != "$wanted" ]; then
		echo "$file was built by ${built:-an unknown toolchain}, but a release needs the security fixes of $wanted:" \
			"run make package or make dist as the only target, without a GOTOOLCHAIN argument" >&2
		exit 1
	fi
done
