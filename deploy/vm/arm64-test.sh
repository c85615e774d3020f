#!/bin/bash
# The steps of arm64.sh: arm64-test.sh DIR. It runs in namespaces of its own, as the amd64 machine "leader". Its only
# link is a tap device to the VM "worker".
set -euo pipefail
cd "$1"
export PATH=$PWD/bin:$PATH HOME=$PWD
export MUSTER_DIR=$PWD/leader MUSTER_CGROUPS_ROOT=muster-arm64-test
timeout=${VM_TIMEOUT:-600} # of each step, in seconds

pass() { echo "--- PASS: $*"; }
fail() {
	tail -n 25 leader.log worker.log last
	echo "FAILED on arm64: $*; the full logs are in $PWD" >&2
	exit 1
}
await() { # await WHAT COMMAND...
	local deadline=$((SECONDS + timeout)) what=$1
	shift
	until "$@" >last 2>&1; do
		[ $SECONDS -lt $deadline ] || fail "timed out waiting for $what"
		[ -z "${qemu:-}" ] || kill -0 "$qemu" || fail "the VM has stopped"
		sleep 2
	done
}
prints() { # prints TEXT COMMAND...
	local output
	output=$("${@:2}" </dev/null) || :
	[ "$output" = "$1" ] || { echo "got: $output" && false; }
}
clean_up() {
	kill $(jobs -p) 2>/dev/null || :
	wait
	muster node purge --config muster.yaml >>leader.log 2>&1
}

start_leader() {
	hostname leader
	mount -t tmpfs tmpfs /run
	ip link set lo up
	ip tuntap add eth0 mode tap
	ip address add 192.0.2.1/24 dev eth0
	ip link set eth0 up
	ip route add default dev eth0
	echo "allow_unconfined_seccomp: true" >muster.yaml
	touch worker.log
	muster init --insecure --config muster.yaml >/dev/null
	muster daemon --config muster.yaml >leader.log 2>&1 &
	await "a token" muster token create --role worker
	grep -om 1 'muster2-[^ ]*' last >root/token
}

# The Cortex-A72 of a Raspberry Pi 4 runs 32-bit programs, and has no pointer authentication, which is slow to emulate.
start_worker() {
	(cd root && find . | cpio -o -H newc --quiet) >initramfs
	qemu-system-aarch64 -M virt -accel tcg,thread=single -cpu cortex-a72 -smp 1 -m 2048 \
		-nodefaults -no-reboot -display none -serial stdio -kernel kernel -initrd initramfs \
		-netdev tap,id=lan,ifname=eth0,script=no,downscript=no -device virtio-net-device,netdev=lan \
		-append "console=ttyAMA0 quiet panic=-1 mitigations=off" </dev/null >worker.log 2>&1 &
	qemu=$!
	await "the worker to join" has_joined
	pass "$(grep -aom 1 'Linux .* aarch64[[:print:]]*' worker.log) joins as a worker"
}
has_joined() {
	busybox wget -qO- http://127.0.0.1:5050/slaves | jq -e '.slaves[] | select(.hostname == "worker").active'
}

deploy() {
	local architecture
	for architecture in amd64 arm64 arm; do
		muster image push --platform linux/$architecture web-$architecture.tar
	done
	cat >compose.yaml <<-EOF
		name: mixed
		services:
		  amd64:
		    image: web-amd64
		    ports: ["127.0.0.1:8080:80"]
		    deploy: {placement: {constraints: [node.platform.arch == x86_64]}}
		  arm64:
		    image: web-arm64
		    ports: ["8081:80"]
		    deploy: {placement: {constraints: [node.platform.arch == aarch64]}}
		  arm: # only its image keeps this service off the leader
		    image: web-arm
		    restart: always
		    deploy: {mode: global}
		  unconfined:
		    image: web-arm
		    restart: always
		    security_opt: [seccomp=unconfined]
	EOF
	muster compose up --wait-timeout "$timeout" || fail "the containers did not start"
	await "an arm64 process" prints aarch64 inside arm64 busybox uname -m
	muster compose ps arm | tee last | grep -q ' worker .* 1 of 1 ready' ||
		fail "the global service is not only on the worker"
	pass "the worker runs the arm64 and arm containers, and the leader the amd64 one"
}
inside() { muster compose exec -T "$@"; }

check_confinement() {
	await "the seccomp filter" inside arm64 busybox grep -x 'Seccomp:.2' /proc/1/status
	await "the AppArmor profile" inside arm64 busybox grep '^muster-container ' /proc/1/attr/current
	local service
	for service in arm64 arm; do
		await "seccomp to deny a user namespace in $service" \
			inside $service sh -c 'busybox unshare -U busybox true 2>&1 | busybox grep "not permitted"'
	done
	await "a user namespace without seccomp" inside unconfined busybox unshare -U busybox true
	pass "seccomp and AppArmor confine 64-bit and 32-bit programs"
}

fetch() { timeout 40 busybox wget -qO- "http://$1"; }
check_traffic() {
	await "traffic from amd64 to arm64" prints ok fetch '127.0.0.1:8080/cgi-bin/get?arm64'
	await "traffic from arm64 to amd64" prints ok fetch '192.0.2.2:8081/cgi-bin/get?amd64'
	await "traffic from arm to amd64" prints ok fetch '127.0.0.1:8080/cgi-bin/get?arm/cgi-bin/get?amd64'
	pass "containers reach each other by name, in both directions"
}

is_measured() {
	muster task usage -o json >usage.json
	cat usage.json
	jq -e '.. | objects | select(.source == "ebpf").tasks[] | select(.task_id | contains("arm64")) |
		[.cpu_seconds, .context_switches, .rx_bytes, .tx_bytes] | min > 0' usage.json
}

trap clean_up EXIT
start_leader
start_worker
deploy
check_confinement
check_traffic
await "eBPF measurements" is_measured
pass "eBPF measures the container's CPU time, context switches and traffic"
muster compose down || fail "the containers did not stop"
! grep -a level=ERROR worker.log || fail "the worker logged errors"
pass "the containers stop, and the worker has logged no error"
