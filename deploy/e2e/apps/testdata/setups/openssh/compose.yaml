services:
  sftp: {image: catalogue/openssh, restart: always, volumes: ["keys:/keys", "files:/home/upload"]}
  client:
    image: catalogue/openssh
    restart: always
    init: true
    command: sleep infinity
    volumes: ["keys:/keys:ro"]
    depends_on: [sftp]
volumes: {keys: , files: }
