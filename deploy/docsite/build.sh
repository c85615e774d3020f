#!/bin/sh
# Builds the manual as a static site in bin/docs. Any warning, such as a broken link or anchor, fails the build.
set -eu
cd "$(dirname "$0")/../.."
export PYTHONUTF8=1

tools=bin/docs-tools
deploy/venv.sh $tools deploy/docsite/requirements.txt

# Sphinx reports a page's warnings only when it reads that page, so every build starts empty.
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
$tools/bin/python deploy/docsite/stage.py . "$work/docs"
$tools/bin/python -m sphinx --quiet --fail-on-warning --conf-dir deploy/docsite --doctree-dir "$work/cache" \
	"$work/docs" "$work/html"

rm -rf bin/docs
mv "$work/html" bin/docs
echo "built the manual: open file://$PWD/bin/docs/index.html"
