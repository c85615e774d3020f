services:
  broker:
    image: catalogue/rabbitmq
    restart: always
    hostname: rabbit
    environment: {RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: +S 1 +sbwt none +sbwtdcpu none +sbwtdio none}
    volumes: ["data:/var/lib/rabbitmq"]
  client: {image: catalogue/python, restart: always, init: true, command: sleep infinity}
volumes: {data: }
