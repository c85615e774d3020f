services:
  syncthing:
    image: catalogue/syncthing
    restart: unless-stopped
    hostname: nas
    environment: {STGUIAPIKEY: example}
    ports: ["8384:8384", "22000:22000/tcp", "22000:22000/udp", "21027:21027/udp"]
    volumes: ["data:/var/syncthing"]
volumes: {data: }
