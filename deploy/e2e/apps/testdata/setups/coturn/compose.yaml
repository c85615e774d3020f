services:
  turn:
    image: catalogue/coturn
    restart: unless-stopped
    command: >-
      -n --log-file=stdout --pidfile=/tmp/pid --no-cli --no-tls --no-dtls --lt-cred-mech --realm=shop.example
      --listening-ip=0.0.0.0 --listening-ip=:: --external-ip=${NODE} --min-port=49152 --max-port=${MAX_PORT:-65535}
    ports:
      - 3478:3478
      - 3478:3478/udp
      - 49152-${MAX_PORT:-65535}:49152-${MAX_PORT:-65535}/udp
    volumes: ["users:/var/lib/turn"]
    deploy: {placement: {constraints: [node.hostname == node1]}}
networks:
  default: {enable_ipv6: true, ipam: {config: [{subnet: "fd00:3478::/64"}]}}
volumes: {users: }
