packages: [rabbitmq-server]
omit: [locales-all, openssl, python3, socat]
files:
  /etc/rabbitmq/rabbitmq.config: |
    [{rabbit, [{loopback_users, []}]}].
  /usr/local/bin/docker-entrypoint.sh: |
    #!/bin/sh -e
    find /var/lib/rabbitmq ! -user rabbitmq -exec chown rabbitmq {} +
    PATH=/usr/lib/rabbitmq/bin:$PATH exec gosu rabbitmq "$@"
run: |
  add-user rabbitmq 999 /var/lib/rabbitmq
  install -d -o rabbitmq /var/log/rabbitmq
  rm -r /usr/lib/rabbitmq/lib/*/escript
config:
  Entrypoint: [docker-entrypoint.sh]
  Cmd: [rabbitmq-server]
  Env: [LANG=C.UTF-8, RABBITMQ_LOGS=-]
  Volumes: {/var/lib/rabbitmq: {}}
