services:
  web:
    image: nginx
    read_only: true
    working_dir: /work/dir
    tmpfs: [/cache]
    volumes: ["./conf:/conf:ro", "./state:/state", "html:/usr/share/nginx/html"]
volumes: {html: {}}
