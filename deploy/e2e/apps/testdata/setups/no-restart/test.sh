# muster replaces a service without a restart policy after a reboot. Docker leaves it stopped.
write() { inside redis redis-cli -e sadd records "$1"; }
read_all() { inside redis redis-cli smembers records; }
after_reboot() { [ "$ENGINE" = muster ] || compose start; }
