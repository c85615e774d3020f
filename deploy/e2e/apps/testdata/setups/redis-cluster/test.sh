# The members store each other's addresses. The keys a, b and c belong to different members.
initialize() { inside r1 redis-cli --cluster create r1:6379 r2:6379 r3:6379 --cluster-yes; }

write() { printf "sadd %s $1\n" a b c | inside r1 redis-cli -c | grep -cx '[01]' | expect '^3$'; }

read_all() {
	printf 'smembers %s\n' a b c | inside r2 redis-cli -c | tee /dev/stderr | sort | uniq -c | grep '^ *3 record'
}

# Docker needs fixed addresses. Otherwise two members can swap theirs, and then lose each other.
prepare() {
	[ "$ENGINE" = docker ] || return 0
	echo 'services: {}' >compose.override.yaml
	echo COMPOSE_FILE=compose.yaml:docker.yaml:compose.override.yaml >.env
}
