#!/bin/busybox sh
# The init process of shop.sh's VM. Three machines with default settings are namespaces on one switch: the cloud, and
# the shop's till and store, which join as workers. The kernel's command line sets $step, $timeout and $ntp.
export PATH=/sbin:/bin HOME=/root
if [ ! -e /switched ]; then # containers cannot pivot_root away from an initramfs
	/bin/busybox mkdir /new
	/bin/busybox mount -t tmpfs -o mode=755 tmpfs /new
	/bin/busybox cp -a /bin /etc /lib /lib64 /sbin /var /init /new/
	/bin/busybox touch /new/switched
	exec /bin/busybox switch_root /new /init
fi
/bin/busybox --install -s /bin
mkdir -p /proc /sys /dev /tmp /run /root /disk
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs devtmpfs /dev
mkdir -p /dev/pts /dev/shm
mount -t devpts devpts /dev/pts
mount -t cgroup2 cgroup2 /sys/fs/cgroup
echo 0 >/proc/sys/kernel/printk
depmod
modprobe -a virtio_pci virtio_blk tun veth bridge overlay nfnetlink
mount -t ext4 /dev/vda /disk
/sbin/ip link add switch up type bridge

seconds() { cut -d. -f1 /proc/uptime; }
pass() { echo "--- PASS: $step: $*"; }
fail() {
	echo "FAIL: $*"
	tail -n 25 /tmp/last /tmp/shown /tmp/*.log
	on cloud muster service list
	poweroff -f
}
await() { # await WHAT COMMAND...
	what=$1 deadline=$(($(seconds) + timeout))
	shift
	until "$@" >/tmp/last 2>&1; do
		[ "$(seconds)" -lt $deadline ] || fail "timed out waiting for $what"
		sleep 1
	done
}
on() { # on MACHINE COMMAND...
	holder=$(cat "/tmp/$1.pid")
	shift
	nsenter -t "$holder" -m -n -u "$@"
}
power_on() { # power_on MACHINE ADDRESS
	mkdir -p "/disk/$1"
	unshare -m -n -u sh -c "hostname $1; mount --bind /disk/$1 /var/lib/muster; echo \$\$ >/tmp/$1.pid; exec sleep 9999" &
	await "$1 to boot" test -s "/tmp/$1.pid"
	/sbin/ip link add "$1" up master switch type veth peer name eth0 netns "$(cat "/tmp/$1.pid")"
	on "$1" sh -c "ip link set lo up; ip address add $2/24 dev eth0; ip link set eth0 up; ip route add default via 10.9.0.254"
}
start_daemon() { on "$1" muster daemon >"/tmp/$1.log" 2>&1 & }
cut_link() { /sbin/ip link set cloud nomaster; }
restore_link() { /sbin/ip link set cloud master switch; }

# api PATH queries the leader. Polling with the CLI would use much of the emulated CPU.
api() { on cloud timeout 20 wget -qO- "http://127.0.0.1:5050$1" | tr -d ' \n'; }

# answers N checks that the web app reaches the N-th start of the database by name, and that the data is unchanged.
answers() { [ "$(on till timeout 5 wget -qO- http://10.9.0.2:31000/cgi-bin/db)" = "$(cat /disk/mark) $1" ]; }
servers() { ps -o pid,args | awk '/[h]ttpd -f/ && !/mkdir/ { print $1 }' | xargs; }
# has_history N checks that the leader knows both original tasks as running, after N restarts.
has_history() {
	for service in web db; do
		api "/v2/apps/shop/$service" >/tmp/shown
		grep -q "\"id\":\"$(cat "/disk/$service.task")\"" /tmp/shown && grep -q '"state":"TASK_RUNNING"' /tmp/shown &&
			grep -q "\"offlineRestarts\":$1[,}]" /tmp/shown || return 1
	done
}
registered() { [ "$(api /slaves | grep -o '"active":true' | wc -l)" = "$1" ]; }
running() { api "/v2/apps/shop/$1" | grep -q '"tasksRunning":1'; }

push_image() {
	mkdir -p /tmp/image/root/bin
	cd /tmp/image
	cp /bin/busybox root/bin/
	for applet in sh httpd wget cat wc mkdir chmod; do ln -s busybox "root/bin/$applet"; done
	tar -C root -cf layer.tar bin
	echo '{"architecture": "amd64", "os": "linux", "rootfs": {"type": "layers", "diff_ids":
		["sha256:'"$(sha256sum <layer.tar | cut -d' ' -f1)"'"]}}' >config.json
	echo '[{"Config": "config.json", "RepoTags": ["shop/box:1"], "Layers": ["layer.tar"]}]' >manifest.json
	tar -cf /tmp/image.tar layer.tar config.json manifest.json
	on cloud muster image push /tmp/image.tar
}

install() {
	on cloud muster init --insecure >/dev/null || fail "failed to create the cluster"
	start_daemon cloud
	await "the cloud" registered 1
	await "a token" on cloud muster token create --role worker --uses 2
	token=$(grep -o 'muster2-[^ ]*' /tmp/last | head -n 1)
	for machine in till store; do
		await "$machine to join" on $machine muster join "$token"
		start_daemon $machine
	done
	await "the agents" registered 3
	await "the image" push_image
	cat /proc/sys/kernel/random/uuid >/disk/mark
	cat >/tmp/db.yaml <<-EOF
		id: /shop/db
		cmd: cd \$MESOS_SANDBOX; test -e data/starts || echo $(cat /disk/mark) >data/mark;
		  echo >>data/starts; busybox sync; mkdir -p /www; echo \$(cat data/mark) \$(wc -l <data/starts) >/www/index.html;
		  exec httpd -f -p 8080 -h /www
		constraints: [[hostname, IS, store]]
		container: {docker: {image: "shop/box:1"}, portMappings: [{containerPort: 8080}],
		  volumes: [{containerPath: data, mode: RW, persistent: {size: 16}}]}
	EOF
	cat >/tmp/web.yaml <<-'EOF'
		id: /shop/web
		cmd: mkdir -p /www/cgi-bin; printf '#!/bin/sh\necho; wget -qO- http://db:8080/' >/www/cgi-bin/db;
		  chmod +x /www/cgi-bin/db; exec httpd -f -p 8080 -h /www
		constraints: [[hostname, IS, till]]
		container: {docker: {image: "shop/box:1"}, portMappings: [{containerPort: 8080, hostPort: 31000}]}
	EOF
	for service in db web; do
		printf 'cpus: 0.5\nmem: 64\nnetworks: [{mode: container, name: muster}]\n' >>/tmp/$service.yaml
	done
	on cloud muster service run --wait=false /tmp/db.yaml /tmp/web.yaml || fail "failed to create the services"
	for service in db web; do
		await "$service" running $service
		api /v2/apps/shop/$service/tasks | grep -o "shop_$service[^\"]*_app\.[0-9]*" | head -n 1 >/disk/$service.task
	done
	await "the web app" answers 1
	sync # only the test's own files and the installation are guaranteed to be on disk
	cut_link
	kill -KILL $(servers)
	await "the web app after the crash" answers 2
	for machine in till store; do
		await "$machine to record the restart" grep -q SIGKILL /disk/$machine/agent/checkpoint/journal
	done
	pass "restarts crashed instances offline"
}

# recover N boots the shop offline, for the N-th start of its instances, and then restores the link.
recover() {
	cut_link
	began=$(seconds)
	[ "$step" != later ] || echo /bin/false >/proc/sys/kernel/modprobe # nf_tables is not available yet
	start_daemon till
	start_daemon store
	await "the first restart" grep -q "restarting task" /tmp/till.log
	echo /sbin/modprobe >/proc/sys/kernel/modprobe
	await "the web app after the boot" answers "$1"
	pass "answers with its data $(($(seconds) - began)) s after the daemons start in $(date +%Y-%m)"
	before=$(servers)
	[ "$step" != epoch ] || date -s "@$ntp" # the time server is reachable again
	start_daemon cloud
	restore_link
	await "the agents" registered 3
	await "the history" has_history $(($1 - 1))
	await "the web app after reconnecting" answers "$1"
	await "the same processes" test "$(servers)" = "$before"
	pass "keeps its instances and reports their restarts when the link returns"
	on cloud timeout 240 muster run --follow --image shop/box:1 -- cat /proc/uptime || fail "a new task failed"
	pass "runs new tasks"
}

power_on cloud 10.9.0.1
power_on till 10.9.0.2
power_on store 10.9.0.3
case $step in
install) install ;;
later) recover 3 ;;
epoch) recover 4 ;;
esac
grep -e level=WARN -e level=ERROR /tmp/*.log
echo "VM: passed $step"
poweroff -f -n
