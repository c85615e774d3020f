# dnsmasq binds port 53 on all of the machine's addresses. Other containers there still resolve their names.
batch=second # the set-up dnsmasq uses the same port

write() { echo "192.0.2.1 $1.test" | inside dns tee "/etc/hosts.d/$1"; }

read_all() {
	inside neighbor getent ahostsv4 second-name
	for record in $RECORDS; do busybox nslookup -type=a "$record.test" "$NODE" | grep ^Name:; done
}
