services:
  monitor:
    image: catalogue/ping
    restart: always
    network_mode: host
    cap_add: [NET_RAW]
    command: -n -i 10 ${LAN_HOST}
    stop_signal: SIGINT
    volumes: ["results:/results"]
volumes: {results: }
