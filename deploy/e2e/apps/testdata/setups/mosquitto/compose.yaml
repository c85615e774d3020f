services:
  broker:
    image: catalogue/mosquitto
    restart: always
    volumes: ["data:/mosquitto/data", "./mosquitto.conf:/mosquitto/config/mosquitto.conf:ro"]
  client: {image: catalogue/mosquitto, restart: always, init: true, command: sleep infinity}
volumes: {data: }
