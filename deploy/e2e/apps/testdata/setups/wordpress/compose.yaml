services:
  db:
    image: catalogue/mariadb
    restart: always
    environment: {MARIADB_DATABASE: blog, MARIADB_USER: blog, MARIADB_PASSWORD: example}
    volumes: ["db:/var/lib/mysql"]
  wordpress:
    image: catalogue/wordpress
    restart: always
    ports: ["8002:80"]
    environment: {WORDPRESS_DB_HOST: db, WORDPRESS_DB_NAME: blog, WORDPRESS_DB_USER: blog, WORDPRESS_DB_PASSWORD: example}
    volumes: ["html:/var/www/html"]
    depends_on: [db]
volumes: {db: , html: }
