#!/bin/sh
# Builds the versions of containerd, runc, etcd, CoreDNS and the CNI plugins that `muster kubernetes create` downloads,
# from their Go modules into bin/kubernetes-default. The directory links to the other files of bin/kubernetes. It is
# built again when a version changes.
set -eu
cd "$(dirname "$0")/../../.."
deploy/e2e/kubernetes/install.sh
to=$PWD/bin/kubernetes-default
version() { sed -n "s/^\t$1Version *= \"\(.*\)\"/v\1/p" cmd/muster/kubernetes/nodeimage/releases.go | grep .; }
containerd=$(version containerd) runc=$(version runc) etcd=$(version etcd) coredns=$(version coredns) cni=$(version cni)
plugins="bind errors forward hosts kubernetes loadbalance" # of the Corefile
versions="containerd $containerd, runc $runc, etcd $etcd, CoreDNS $coredns ($plugins) and the CNI plugins $cni"
! grep -sqxF "$versions" "$to/versions" || exit 0
echo "building $versions, about 10 CPU-minutes"
part=$(mktemp -d "$to.XXXXXX")
trap 'rm -rf "$part"' EXIT
mkdir "$part/out" "$part/etcd" "$part/coredns"
cd "$part"

export CGO_ENABLED=0 GOBIN="$part/out" GOFLAGS="-mod=mod -buildvcs=false -trimpath -ldflags=-s"
for name in containerd containerd-shim-runc-v2 ctr; do
	go install -tags urfave_cli_no_docs "github.com/containerd/containerd/v2/cmd/$name@$containerd"
done
CGO_ENABLED=1 go install -tags seccomp,urfave_cli_no_docs "github.com/opencontainers/runc@$runc"
for name in main/bridge main/ptp main/loopback ipam/host-local meta/portmap; do
	go install "github.com/containernetworking/plugins/plugins/$name@$cni"
done

# go install rejects etcd's module, which has replace directives.
go -C etcd mod init etcd 2>/dev/null
go -C etcd mod edit -require "go.etcd.io/etcd/server/v3@$etcd"
go -C etcd build -o ../out/etcd go.etcd.io/etcd/server/v3

# CoreDNS gets only the plugins that a node uses. The others depend on the libraries of several clouds.
go -C coredns mod init coredns 2>/dev/null
go -C coredns mod edit -require "github.com/coredns/coredns@$coredns"
{
	echo 'package main; import "github.com/coredns/coredns/coremain"'
	printf 'import _ "github.com/coredns/coredns/plugin/%s"\n' $plugins
	echo 'func main() { coremain.Run() }'
} >coredns/main.go
go -C coredns install

for file in ../kubernetes/*; do
	[ -e "out/${file##*/}" ] || ln -s "$file" out
done
echo "$versions" >out/versions
rm -rf "$to"
mv out "$to"
