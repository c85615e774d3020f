services:
  files:
    image: catalogue/nginx
    restart: always
    user: www-data
    read_only: true
    cap_drop: [ALL]
    security_opt: [no-new-privileges]
    tmpfs: ["/run:uid=33", "/var/lib/nginx:uid=33"]
    ports: ["8006:8080"]
    volumes: ["files:/srv/www", "./default.conf:/etc/nginx/conf.d/default.conf:ro"]
volumes: {files: }
