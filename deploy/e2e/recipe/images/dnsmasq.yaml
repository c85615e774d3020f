packages: [dnsmasq-base]
run: mkdir /etc/hosts.d
config: {Entrypoint: [dnsmasq, --keep-in-foreground, --log-facility=-, --no-resolv, --hostsdir=/etc/hosts.d]}
