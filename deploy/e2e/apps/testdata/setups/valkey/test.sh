# Valkey has no network. Its client uses a Unix socket in a shared volume.
write() { inside client redis-cli -e -s valkey.sock sadd records "$1"; }
read_all() { inside client redis-cli -s valkey.sock smembers records; }
