packages: [rsyslog, bsdutils]
config: {Cmd: [rsyslogd, -n, -iNONE]}
