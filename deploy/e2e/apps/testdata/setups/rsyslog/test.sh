# rsyslog receives records over UDP, and stores them in a bind mount.
write() {
	inside client logger --udp --server syslog "$1"
	read_all | expect "$1"
}

read_all() { inside syslog cat /var/log/messages; }
