#!/bin/sh
# Usage: dask.sh DIR PYTHON_VERSION REQUIREMENT
# Writes DIR/layer.tar, which has Python and Dask in /opt/python, and installs pymesos into DIR/pymesos.
set -eu
python=$1/root/opt/python
sh "$(dirname "$0")/python.sh" "$python" "$2" "$3"
cd "$1"
mkdir root/bin root/tmp
sed -i '1s|.*|#!/opt/python/bin/python3|' "$python/bin/dask"
libraries=$(find "$python" -name '*.so' -o -name python3 | xargs ldd 2>/dev/null | grep -o '\s/lib[^ ]*' | sort -u)
# shellcheck disable=SC2086
cp -L --parents $libraries root
cp "$(command -v busybox)" root/bin/sh
tar -C root -cf layer.tar .

# pymesos runs on Debian's Python, because its dependency http-parser does not install on Python 3.12 and later.
# The optional C code of http-parser does not compile there either.
CC=true LDSHARED=true /usr/bin/python3 -m pip install -q --target pymesos pymesos
