services:
  app:
    image: catalogue/s6
    restart: always
    entrypoint: [sh, -ec, "chown redis /data; exec /init"]
    volumes: ["data:/data"]
volumes: {data: }
