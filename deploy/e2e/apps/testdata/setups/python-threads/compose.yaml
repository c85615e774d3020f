services:
  app:
    image: catalogue/python
    restart: always
    command: python3 /server.py
    stop_signal: SIGINT
    working_dir: /data
    ports: ["8001:8000"]
    volumes: ["data:/data", "./server.py:/server.py:ro"]
volumes: {data: }
