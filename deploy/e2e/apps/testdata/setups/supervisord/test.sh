# supervisord restarts a web server, which renders its page at startup, and copies its output to /dev/stdout.
write() {
	inside app sh -ec "echo $1 >/data/$1.txt; supervisorctl -c /etc/supervisord.conf restart web"
	compose logs app | expect "$1"
}

read_all() { http "$NODE:8007"; }
