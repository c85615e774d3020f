services:
  db: {image: nginx, volumes: ["data:/data"]}
  web: {image: nginx, depends_on: [db]}
volumes: {data: {}}
