# As for Zigbee2MQTT, a device of one machine is mapped to another name, and gets a new number when it is replugged.
# A loop device stands in for the adapter, because Docker cannot map a pseudoterminal.
batch=second # allowing the device changes the node's settings

plug() {
	losetup --find --show memory >"$1.loop"
	cp -a "$(<"$1.loop")" "$SERIAL/$1"
	ln -sf "../$1" "$SERIAL/by-id/usb-adapter"
}

unplug() {
	losetup --detach "$(<"$1.loop")"
	rm "$1.loop" "$SERIAL/$1"
}

prepare() {
	truncate -s 8K memory
	mkdir "$SERIAL/by-id"
	plug ttyUSB0
	allow_in_settings
}

write() {
	echo "$1" | inside bridge dd of=/dev/ttyACM0 seek="$(wc -w <<<"$RECORDS")" conv=nocreat,fsync
	grep -q "$1" memory
}

read_all() { inside bridge strings /dev/ttyACM0; }

disrupt_replug() {
	plug ttyUSB1
	unplug ttyUSB0
	compose restart
}

clean_up() {
	shopt -s nullglob
	for file in *.loop; do unplug "${file%.loop}"; done
}
