services:
  app:
    image: catalogue/python
    restart: always
    command: supervisord -c /etc/supervisord.conf
    ports: ["8007:80"]
    volumes: ["data:/data", "./supervisord.conf:/etc/supervisord.conf:ro"]
volumes: {data: }
