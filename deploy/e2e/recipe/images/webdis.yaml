packages: [webdis]
omit: [redis-server]
files:
  /etc/webdis.json: |
    {"redis_host": "redis", "http_host": "0.0.0.0", "http_port": 7379, "threads": 1, "logfile": "/dev/stderr"}
config: {Cmd: [webdis, /etc/webdis.json]}
