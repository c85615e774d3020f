services:
  db: {image: nginx}
  web: {image: nginx, environment: [VERSION], depends_on: [db]}
