# A sidecar reaches Redis on the loopback address, and listens on a port that the service redis publishes.
write() { http -m 5 "$NODE:8004/SADD/records/$1" | expect '"SADD":[01]'; }
read_all() { http -m 5 "$NODE:8004/SMEMBERS/records"; }
