packages: [redis-server]
files:
  /usr/local/bin/docker-entrypoint.sh: |
    #!/bin/sh -e
    case $1 in -*) set -- redis-server "$@" ;; esac
    if [ "$1" = redis-server ] && [ "$(id -u)" = 0 ]; then
      find . ! -user redis -exec chown redis {} +
      exec gosu redis "$@" --protected-mode no
    fi
    exec "$@"
run: add-user redis 999 /data
config: {Entrypoint: [docker-entrypoint.sh], Cmd: [redis-server], WorkingDir: /data, Volumes: {/data: {}}}
