services:
  dns:
    image: catalogue/dnsmasq
    restart: unless-stopped
    ports: ["53:53/tcp", "53:53/udp"]
    volumes: ["hosts:/etc/hosts.d"]
volumes: {hosts: }
