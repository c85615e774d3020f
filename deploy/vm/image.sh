#!/bin/sh
# Prints an image in the format of `docker save`, because the VMs reach no image registry. It serves "ok" on port 80,
# and fetches URL on a request for /cgi-bin/get?URL. With SCRIPT, it runs that file instead.
#   image.sh NAME ARCHITECTURE STATIC_BUSYBOX [SCRIPT]
set -eu
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
install -D "$3" "$work/root/bin/busybox"
process='"Cmd": ["busybox", "httpd", "-f", "-h", "/www"], "StopSignal": "SIGKILL"'
if [ $# -gt 3 ]; then
	install "$4" "$work/root/script"
	process='"Cmd": ["sh", "/script"]'
fi
cd "$work"
for command in sh timeout wget; do ln -s busybox "root/bin/$command"; done
install -D /dev/stdin root/www/cgi-bin/get <<'GET'
#!/bin/sh
echo
exec timeout 30 wget -qO- "http://$QUERY_STRING" 2>&1
GET
echo ok >root/www/index.html
tar -c -C root -f layer.tar $(ls root)
cat >config.json <<CONFIG
{
	"os": "linux",
	"architecture": "$2",
	"config": {$process, "Env": ["PATH=/bin"]},
	"rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum layer.tar | cut -d' ' -f1)"]}
}
CONFIG
echo "[{\"Config\": \"config.json\", \"RepoTags\": [\"$1:latest\"], \"Layers\": [\"layer.tar\"]}]" >manifest.json
tar -c manifest.json config.json layer.tar
