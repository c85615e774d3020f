#!/bin/sh
# Makes the current directory a Go module that can build a version of Kubernetes, and prints the directory of the source.
# The module k8s.io/kubernetes lacks the staging directories that its go.mod refers to. They are separate modules.
set -eu
version=$1
echo "module build" >go.mod
go mod download "k8s.io/kubernetes@$version"
source=$(go env GOMODCACHE)/k8s.io/kubernetes@$version
sed -E -e 's|^module .*|module build|' -e "s|(k8s.io/[a-z-]+) => ./staging.*|\1 => \1 v0${version#v1}|" \
	"$source/go.mod" >go.mod
go mod edit -require "k8s.io/kubernetes@$version"
cat "$source/go.sum" >go.sum
echo "$source"
