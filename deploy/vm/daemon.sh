#!/bin/busybox sh
# Tests a complete node: the daemon starts, runs tasks, sets their own and their parent cgroup correctly, measures them
# and cleans up.
set -u
fail() {
	echo "$*"
	tail -n 30 dev.out /root/dev/node1/muster.log
	exit 1
}
await() { # await SECONDS COMMAND…
	left=$1
	shift
	until "$@"; do
		[ "$left" -gt 0 ] || return 1
		left=$((left - 1))
		sleep 1
	done
}
holds() { # holds FILE TEXT
	[ "$(cat "$1" 2>/dev/null)" = "$2" ] || fail "$1: $(cat "$1" 2>&1), not $2"
}
cgroup() { dirname "$(grep -l '^50331648$' $(find /sys/fs/cgroup/muster -name memory.max) | head -n 1)"; }
running() { [ "$(cgroup)" != . ]; }
measured() { muster task usage -o json | grep -q '"mem_working_set_bytes": *[1-9]'; }

mkdir -p /root/dev
muster dev --nodes 1 --dir /root/dev >dev.out 2>&1 &
dev=$!
await 90 grep -q 'PID' dev.out || fail "the daemon did not start"
echo "--- PASS: leads"

out=$(muster run --follow --shell -- 'echo ran on; cat /proc/self/cgroup') || fail "the task failed: $out"
echo "$out" | grep -qx '.*ran on' && echo "$out" | grep -q '0::/$' || fail "the task wrote: $out"
echo "--- PASS: runs a task"

muster run --cpus 0.2 --mem 48 -- sleep 1000 >run.out 2>&1 &
run=$!
await 30 running || fail "no cgroup with the task's memory: $(cat run.out)"
dir=$(cgroup)
grep -q '[1-9]' "$dir/cgroup.procs" || fail "$dir holds no process"
holds /sys/fs/cgroup/muster/cpu.weight $((100 * $(nproc)))
holds "$dir/pids.max" 4096
for controller in cpu memory pids; do
	grep -qw $controller /sys/fs/cgroup/muster/cgroup.subtree_control || fail "$controller is not delegated"
done
echo "--- PASS: limits"
await 60 measured || fail "usage: $(muster task usage -o json 2>&1)"
echo "--- PASS: usage"

kill -INT $run
wait $run
kill -INT $dev
await 30 sh -c "! kill -0 $dev 2>/dev/null" || fail "the daemon did not exit"
wait $dev
grep -i -e 'level=ERROR' /root/dev/node1/muster.log && fail "errors in the log"
grep -e 'level=WARN' /root/dev/node1/muster.log
! ls -d /sys/fs/cgroup/muster 2>/dev/null || fail "cgroups left behind"
echo "--- PASS: leaves nothing"
