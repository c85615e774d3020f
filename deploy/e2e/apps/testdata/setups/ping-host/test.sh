# A monitor pings another machine from the host's network. Unlike Docker, muster needs cap_add and a setting for that.
batch=second

prepare() { allow_in_settings; }
write() { inside monitor sh -c "ping -n -c 1 $LAN_HOST >/results/$1"; }
read_all() { inside monitor grep -r ' 1 received' /results; }
