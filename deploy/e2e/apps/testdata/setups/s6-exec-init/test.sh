# An entrypoint ends with exec /init, which must be PID 1. Redis saves its keys only if s6 stops it.
write() { inside app redis-cli -e sadd records "$1"; }
read_all() { inside app redis-cli smembers records; }
before_reboot() { inside app redis-cli -e save; }
