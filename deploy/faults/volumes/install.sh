#!/bin/sh
# Installs rclone from conda-forge into bin/s3, once. The version in Debian 12 cannot serve S3.
set -eu
cd "$(dirname "$0")/../../.."
[ ! -x bin/s3/bin/rclone ] || exit 0
command -v micromamba >/dev/null || { echo "install micromamba, or put rclone 1.65+ in bin/s3/bin" >&2; exit 1; }
micromamba create -y -q -p "$PWD/bin/s3" --override-channels -c conda-forge rclone=1.73.3
