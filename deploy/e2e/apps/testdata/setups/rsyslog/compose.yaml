services:
  syslog: {image: catalogue/rsyslog, restart: always, volumes: ["./logs:/var/log", "./rsyslog.conf:/etc/rsyslog.conf:ro"]}
  client: {image: catalogue/rsyslog, restart: always, init: true, command: sleep infinity}
