packages: [rsync]
run: install -d -o nobody /data
config: {Cmd: [rsync, --daemon, --no-detach, --log-file=/dev/stdout]}
