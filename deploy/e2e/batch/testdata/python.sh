#!/bin/sh
# Usage: python.sh DIR VERSION REQUIREMENT
# Installs that version of Python into DIR, with a package from PyPI.
set -eu
rm -rf "$1"
micromamba create -y -q -p "$1" --override-channels -c conda-forge "python=$2" pip
"$1/bin/python3" -m pip install -q --no-compile --no-cache-dir "$3"
