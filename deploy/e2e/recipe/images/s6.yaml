# Like s6-overlay, /init runs only as PID 1.
from: redis
packages: [s6]
files:
  /init: |
    #!/bin/sh
    [ $$ = 1 ] || { echo "fatal: can only run as pid 1" >&2; exit 100; }
    exec s6-svscan /etc/services.d
  /etc/services.d/redis/run: |
    #!/bin/sh
    exec s6-setuidgid redis redis-server --dir /data
  /etc/services.d/report/run: |
    #!/bin/sh -e
    keys=$(redis-cli -e keys '*')
    for key in $keys "end of report"; do echo "$key" >/dev/stdout; done
    exec sleep infinity
config: {Entrypoint: [/init], Volumes: {/data: {}}}
