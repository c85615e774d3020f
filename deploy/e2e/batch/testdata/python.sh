#!/bin/sh
# Usage: python.sh DIR PACKAGE...
# Writes DIR/root and DIR/layer.tar: this machine's Python, with packages from PyPI.
set -eu
cd "$1"
shift
mkdir -p root/bin root/tmp
# pymesos needs http-parser, whose optional C code does not compile with current versions of Python.
CC=true LDSHARED=true /usr/bin/python3 -m pip install -q --target root/opt/python "$@"
stdlib=$(/usr/bin/python3 -c 'import sysconfig; print(sysconfig.get_path("stdlib"))')
libraries=$(find /usr/bin/python3 "$stdlib" root/opt -name '*.so' -o -name python3 | xargs ldd | grep -o '\s/lib[^ ]*' | sort -u)
# shellcheck disable=SC2086
cp -RL --parents /usr/bin/python3 "$stdlib" $libraries root
cp "$(command -v busybox)" root/bin/sh
tar -C root -cf layer.tar .
