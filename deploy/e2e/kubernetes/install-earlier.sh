#!/bin/sh
# Installs one release of each minor version between muster's earlier and current default into bin/kubernetes-VERSION,
# once. Each directory links to the other files of bin/kubernetes-default. conda-forge has only the first.
set -eu
cd "$(dirname "$0")/../../.."
deploy/e2e/kubernetes/install-components.sh
root=$PWD
programs="kube-apiserver kube-controller-manager kube-scheduler kubelet kube-proxy kubectl"

fetch() {
	micromamba create -y -q -p "$PWD/conda" --override-channels -c conda-forge "kubernetes=$1"
	for name in $programs; do
		mv "conda/bin/$name" out
	done
}

build() {
	echo "building Kubernetes $1, about 12 CPU-minutes"
	"$root/deploy/e2e/kubernetes/module.sh" "v$1" >/dev/null
	stamp="-X k8s.io/component-base/version.git"
	# shellcheck disable=SC2046,SC2086
	CGO_ENABLED=0 GOGC=400 go build -mod=mod -buildvcs=false -trimpath -gcflags 'all=-N -l -dwarf=false' -o out/ \
		-ldflags "-s -w ${stamp}Version=v$1 ${stamp}Major=1 ${stamp}Minor=$(echo "$1" | cut -d. -f2)" \
		$(printf 'k8s.io/kubernetes/cmd/%s ' $programs)
}

install() (
	method=$1 to=$root/bin/kubernetes-$2
	[ ! -d "$to" ] || exit 0
	part=$(mktemp -d "$to.XXXXXX")
	trap 'rm -rf "$part"' EXIT
	cd "$part"
	mkdir out
	$method "$2"
	for file in ../kubernetes-default/*; do
		[ -e "out/${file##*/}" ] || ln -s "$file" out
	done
	mv out "$to"
)

install fetch 1.34.3
install build 1.35.12
install build 1.36.8
