#!/bin/sh
# Builds the Kubernetes conformance suite and the binaries of its images into bin/conformance, once. No package has
# them. The directory also links to the files of bin/kubernetes-default.
set -eu
cd "$(dirname "$0")/../../.."
deploy/e2e/kubernetes/install-components.sh
to=$PWD/bin/conformance
[ ! -d "$to" ] || exit 0
version=$(bin/kubernetes/kubelet --version | cut -d' ' -f2)
echo "building the conformance suite $version, about 15 CPU-minutes"
part=$(mktemp -d "$to.XXXXXX")
trap 'rm -rf "$part"' EXIT
mkdir "$part/out"
for file in bin/kubernetes-default/*; do
	ln -s "../${file#bin/}" "$part/out"
done
cd "$part"

source=$(../../deploy/e2e/kubernetes/module.sh "$version")

export CGO_ENABLED=0 GOFLAGS="-mod=mod -buildvcs=false -trimpath"
# Optimization would lengthen the build by more than it would shorten the run.
stamp="-X k8s.io/component-base/version.git"
set -- -gcflags 'all=-N -l -dwarf=false' \
	-ldflags "-s -w ${stamp}Version=$version ${stamp}Major=1 ${stamp}Minor=$(echo "$version" | cut -d. -f2)"
images=k8s.io/kubernetes/test/images
go test -c -vet=off "$@" -o out/e2e.test k8s.io/kubernetes/test/e2e
go build "$@" -o out/ github.com/onsi/ginkgo/v2/ginkgo k8s.io/sample-apiserver $images/agnhost $images/nonewprivs
cp "$source"/test/images/agnhost/porter/localhost.* out
mv out "$to"
