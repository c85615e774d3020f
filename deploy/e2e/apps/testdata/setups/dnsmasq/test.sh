# Like Pi-hole, dnsmasq serves the LAN on a published port 53.
write() { echo "192.0.2.1 $1.test" | inside dns tee "/etc/hosts.d/$1"; }
read_all() { for record in $RECORDS; do busybox nslookup -type=a "$record.test" "$NODE" | grep ^Name:; done; }
