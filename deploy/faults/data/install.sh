#!/bin/sh
# install.sh kafka|hadoop: downloads the application's jars into bin/java, once.
set -eu
cd "$(dirname "$0")/../../.."
to=$PWD/bin/java/$1
[ -d "$to" ] && exit
echo "installing $1"
rm -rf "$to.part"
mvn -q -B -f deploy/faults/data/pom.xml -P "$1" dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$to.part/libs" >&2
mv "$to.part" "$to"
