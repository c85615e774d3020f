services:
  app: {image: catalogue/s6, restart: always, volumes: ["data:/data"]}
volumes: {data: }
