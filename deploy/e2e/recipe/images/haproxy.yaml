packages: [haproxy]
run: add-user haproxy 99 /var/lib/haproxy
config: {Cmd: [haproxy, -W, -db, -f, /usr/local/etc/haproxy/haproxy.cfg], User: haproxy, StopSignal: SIGUSR1}
