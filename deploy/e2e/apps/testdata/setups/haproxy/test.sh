# HAProxy binds port 80 without root, and serves only while it has discovered exactly two replicas through 127.0.0.11.
write() { http "$NODE:8005/SADD/records/$1" | expect '"SADD":[01]'; }
read_all() { http "$NODE:8005/SMEMBERS/records"; }
