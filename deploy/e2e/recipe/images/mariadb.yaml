packages: [mariadb-server-core, mariadb-client-core]
files:
  /etc/mysql/my.cnf: |
    [mariadbd]
    datadir = /var/lib/mysql
    skip-name-resolve
    innodb_log_file_size = 8M
  /usr/local/bin/docker-entrypoint.sh: |
    #!/bin/sh -e
    if [ "$(id -u)" = 0 ]; then
      find /var/lib/mysql ! -user mysql -exec chown mysql {} +
      exec gosu mysql "$0" "$@"
    fi
    if [ ! -d /var/lib/mysql/mysql ]; then
      mariadb-install-db --skip-test-db --force
      mariadbd --bootstrap <<SQL
    FLUSH PRIVILEGES;
    CREATE DATABASE $MARIADB_DATABASE;
    GRANT ALL ON $MARIADB_DATABASE.* TO $MARIADB_USER IDENTIFIED BY '$MARIADB_PASSWORD';
    SQL
    fi
    exec "$@"
run: |
  add-user mysql 999 /var/lib/mysql
  install -d -o mysql /run/mysqld
  rm -f /usr/bin/{innochecksum,mariadb-check,mariadb-upgrade}
config: {Entrypoint: [docker-entrypoint.sh], Cmd: [mariadbd], Volumes: {/var/lib/mysql: {}}}
