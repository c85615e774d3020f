name: floating-address

x-every-node-of-the-site: &site
  mode: global
  placement: {constraints: [node.labels.zone == shop1]}

services:
  keepalived:
    build: .
    command: --dont-fork --log-console --vrrp
    restart: always
    network_mode: host
    cap_add: [NET_ADMIN, NET_RAW]
    volumes: ["./keepalived.conf:/etc/keepalived/keepalived.conf:ro"]
    tmpfs: [/run] # a PID file must not survive a power failure
    deploy: *site
  web:
    image: nginx
    restart: always
    ports: ["8080:80"]
    deploy: *site
