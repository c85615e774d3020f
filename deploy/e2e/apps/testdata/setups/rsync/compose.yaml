services:
  server: {image: catalogue/rsync, restart: always, volumes: ["data:/data", "./rsyncd.conf:/etc/rsyncd.conf:ro"]}
  client: {image: catalogue/rsync, restart: always, init: true, command: sleep infinity}
volumes: {data: }
