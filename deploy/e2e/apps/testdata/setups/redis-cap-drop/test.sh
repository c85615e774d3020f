# Redis saves its keys only if it receives SIGTERM, although the container lacks CAP_KILL.
write() { inside redis redis-cli -e sadd records "$1"; }
read_all() { inside redis redis-cli smembers records; }
before_reboot() { inside redis redis-cli -e save; }
