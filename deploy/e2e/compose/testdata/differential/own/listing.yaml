services:
  web: {image: nginx, ports: ["7080:80"]}
  once: {image: alpine, entrypoint: [sh, -c, "sleep 3; echo one; echo two; echo three; exit 3"]}
