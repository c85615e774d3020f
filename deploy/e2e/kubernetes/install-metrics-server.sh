#!/bin/sh
# Builds metrics-server and its release manifest into bin/metrics-server.
set -eu
cd "$(dirname "$0")/../../.."
deploy/e2e/kubernetes/install.sh
to=$PWD/bin/metrics-server
version=v0.8.1
! grep -sq "metrics-server:$version\$" "$to/components.yaml" || exit 0
echo "building metrics-server $version, about 4 CPU-minutes"
part=$(mktemp -d "$to.XXXXXX")
trap 'rm -rf "$part"' EXIT

module=sigs.k8s.io/metrics-server
export CGO_ENABLED=0 GOBIN="$part" GOFLAGS="-mod=mod -buildvcs=false -trimpath"
go install -gcflags 'all=-N -l -dwarf=false' -ldflags "-s -w -X k8s.io/client-go/pkg/version.gitVersion=$version" \
	"$module/cmd/metrics-server@$version"
bin/kubernetes/kubectl kustomize "$(go env GOMODCACHE)/$module@$version/manifests/overlays/release" >"$part/components.yaml"
rm -rf "$to"
mv "$part" "$to"
