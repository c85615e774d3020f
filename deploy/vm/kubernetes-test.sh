#!/bin/busybox sh
# The init process of kubernetes.sh's VM. The kernel's command line sets $timeout, in seconds per step.
export PATH=/sbin:/bin:/disk HOME=/root KUBECONFIG=/tmp/kubeconfig
if [ ! -e /switched ]; then # containers cannot pivot_root away from an initramfs
	/bin/busybox mkdir /new
	/bin/busybox mount -t tmpfs -o mode=755 tmpfs /new
	/bin/busybox cp -a /bin /etc /lib /lib64 /sbin /init /new/
	/bin/busybox touch /new/switched
	exec /bin/busybox switch_root /new /init
fi
/bin/busybox --install -s /bin
mkdir -p /proc /sys /dev /tmp /run /root /disk /var/lib/muster
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs devtmpfs /dev
mount -t cgroup2 -o nsdelegate cgroup2 /sys/fs/cgroup # as systemd mounts it
echo 0 >/proc/sys/kernel/printk
depmod
modprobe -a virtio_pci virtio_blk tun veth dummy bridge overlay
mount -t ext4 /dev/vda /disk
mount --bind /disk/node1 /var/lib/muster
hostname node1
ifconfig lo up
ifconfig dummy0 198.18.0.1 netmask 255.255.255.0 up
ip route add default via 198.18.0.254

seconds() { cut -d. -f1 /proc/uptime; }
pass() { echo "--- PASS: $* ($(seconds) s)"; }
fail() {
	sandboxes='/var/lib/muster/agent/slaves/*/frameworks/*/executors/*/runs/latest'
	tail -n 15 /tmp/daemon.log $sandboxes/stderr $sandboxes/*.log /tmp/last
	kubectl events --request-timeout=20s
	echo "FAIL: $*"
	poweroff -f
}
await() { # await WHAT COMMAND...
	what=$1 deadline=$(($(seconds) + timeout))
	shift
	echo "$(seconds) s: waiting for $what"
	until "$@" >/tmp/last 2>&1; do
		[ "$(seconds)" -lt $deadline ] || fail "timed out waiting for $what"
		sleep 2
	done
}
prints() { # prints PATTERN COMMAND...
	pattern=$1
	shift
	output=$("$@")
	echo "$output"
	echo "$output" | grep -q "$pattern"
}
not() { ! "$@"; }
sysctls() { sysctl vm.overcommit_memory kernel.panic kernel.panic_on_oops net.netfilter.nf_conntrack_max; }
run_pod() { # run_pod NAME RESOURCES COMMAND
	cat >/tmp/pod.yaml <<-EOF
		{apiVersion: v1, kind: Pod, metadata: {name: $1}, spec: {terminationGracePeriodSeconds: 1,
		  containers: [{name: main, image: "busybox:test", resources: $2, command: [sh, -c, "$3"]}]}}
	EOF
	await "pod $1 to be created" kubectl create --validate=false -f /tmp/pod.yaml
}

kubectl version --client || fail "kubectl does not run"
muster daemon --privileged-roles kubernetes --resources 'cpus:1;mem:2560;disk:8192' >/tmp/daemon.log 2>&1 &
await "the agent" prints '1 of 1 up.* 0/1 CPUs' muster status
modprobe nf_conntrack
before=$(sysctls)
muster kubernetes create --image "$(cat /disk/image)" --timeout "${timeout}s" | cat
muster kubernetes kubeconfig >$KUBECONFIG || fail "failed to get the kubeconfig"
await "the node" prints ' Ready' kubectl get nodes
pass "the node is ready"

run_pod web '{limits: {cpu: 100m, memory: 64Mi}}' 'cd /sys/fs/cgroup; cat memory.max cpu.max | xargs; exec httpd -f'
await "the pod's process" pidof httpd
web=$(pidof httpd)
await "the pod's limits in its log" prints '^67108864 10000 100000$' kubectl logs web
grep '^0::/muster/[^/]*/kubepods/pod' "/proc/$web/cgroup" || fail "the pod is outside of the node's cgroup"
await "cluster DNS" prints 10.96.0.1 kubectl exec web -- nslookup kubernetes.default.svc.cluster.local
pass "a pod runs with its limits on cgroup v2"

# The pod holds 200 MiB more than it requests. Files in a tmpfs then stand for the other tasks of a full machine.
run_pod greedy '{requests: {cpu: 10m, memory: 16Mi}}' 'dd if=/dev/zero bs=200M | (head -c 1; exec /bin/sleep 9999)'
await "the pod to use its memory" prints '^/bin/sleep 9999' ps -o args
mkdir /tmp/neighbour
mount -t tmpfs -o size=100% tmpfs /tmp/neighbour
fill_memory() {
	pidof dd || return 0
	spare=$(awk '/MemAvailable/ { print $2 - 90 * 1024 }' /proc/meminfo)
	[ "$spare" -le 0 ] || fallocate -l "${spare}K" "/tmp/neighbour/$(seconds)"
	return 1
}
await "the eviction" fill_memory
umount /tmp/neighbour
await "the reason of the eviction" prints 'Evicted: the machine' muster task list --all
[ "$(pidof httpd)" = "$web" ] || fail "a pod within its request was killed"
pass "memory pressure from other tasks evicts the pod that exceeds its request"

muster kubernetes rm --yes | cat
await "the cgroups to be removed" not prints kubepods find /sys/fs/cgroup -name kubepods
[ "$(sysctls)" = "$before" ] || fail "the sysctls changed from $before to $(sysctls)"
pass "deleting the cluster leaves no cgroup and no changed sysctl"
echo "VM: passed"
poweroff -f -n
