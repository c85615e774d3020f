packages: [iputils-ping]
run: setcap cap_net_raw+ep /usr/bin/ping
config: {Entrypoint: [ping]}
