#!/bin/sh
# Installs pinned Python packages into a virtual environment, unless it has them already: venv.sh DIR REQUIREMENTS
set -eu

# The copy of the requirements marks a complete installation of these versions.
cmp -s "$2" "$1/requirements.txt" && exit 0
python3 -m venv --clear "$1"
"$1/bin/pip" install -q --disable-pip-version-check --no-compile --no-deps -r "$2"
cp "$2" "$1/requirements.txt"
