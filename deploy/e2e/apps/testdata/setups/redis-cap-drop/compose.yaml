services:
  redis:
    image: catalogue/redis
    restart: unless-stopped
    volumes: ["data:/data"]
    cap_drop: [ALL]
    cap_add: [SETGID, SETUID, DAC_OVERRIDE]
volumes: {data: }
