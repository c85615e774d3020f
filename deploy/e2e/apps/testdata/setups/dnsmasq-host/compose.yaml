services:
  dns:
    image: catalogue/dnsmasq
    restart: unless-stopped
    network_mode: host
    volumes: ["hosts:/etc/hosts.d"]
    deploy: {placement: {constraints: [node.hostname == node1]}}
  neighbor:
    image: catalogue/debian
    restart: unless-stopped
    init: true
    command: sleep infinity
    networks: {default: {aliases: [second-name]}}
    deploy: {placement: {constraints: [node.hostname == node1]}}
volumes: {hosts: }
