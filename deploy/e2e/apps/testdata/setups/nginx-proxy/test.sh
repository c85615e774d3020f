# nginx resolves the application's name only at startup, and keeps running while the application is replaced.
write() { http -m 5 "$NODE:8003/SADD/records/$1" | expect '"SADD":[01]'; }
read_all() { http -m 5 "$NODE:8003/SMEMBERS/records"; }

replace_app() {
	proxy=$(compose ps -q proxy)
	save_containers app
	echo "$1" >>.env
	up
	new_containers app
	compose ps -q proxy | expect "^$proxy$"
}

disrupt_app_update() { replace_app APP_VERSION=2; }

# Docker has one machine, and only replaces the container.
disrupt_app_move() {
	replace_app APP_NODE=node3
	[ "$ENGINE" = docker ] || compose ps app | expect ' node3 '
}
