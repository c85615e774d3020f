#!/bin/sh
# Exercises the package as an operator would, from installation to removal. It runs at each of two boots.
set -eux
tasks=/sys/fs/cgroup/muster
await() { # await SECONDS WHAT COMMAND…
	left=$1 what=$2
	shift 2
	until "$@" >/dev/null 2>&1; do
		left=$((left - 1))
		[ "$left" -gt 0 ] || { echo "timed out waiting for $what"; journalctl -u muster -n 30 --no-pager; exit 1; }
		sleep 1
	done
}
passed() { echo "--- PASS: $*"; }
pid() { pgrep -fx 'sleep 10000'; }
limited() { # checks that the task's limits are still in place
	file=$(grep -l '^50331648$' $(find $tasks -name memory.max)) && [ "$(cat "$(dirname "$file")/pids.max")" = 4096 ] &&
		[ "$(cat $tasks/cpu.weight)" = $((100 * $(nproc))) ]
}
events() { find /var/lib/muster/agent -type f -name events -exec cat {} + | sort; }
events_are() { [ "$(events | cut -d' ' -f2 | xargs)" = "$*" ]; }
starts="db-ready worker-starts" stops="worker-stopped db-stops db-flushed"

restart_and_upgrade() {
	muster run --cpus 0.2 --mem 48 -- sleep 10000 >/dev/null 2>&1 &
	await 60 "a task" pid
	task=$(pid)
	await 10 "the limits of the task" limited
	grep -q "^0::/muster/" "/proc/$task/cgroup"
	[ "$(cat "/proc/$task/oom_score_adj")" -ge 0 ]
	passed "a task has its cgroup, and none of the daemon's protection"

	systemctl set-property --runtime system.slice CPUWeight=200 MemoryLow=1M IOWeight=50
	systemctl daemon-reload
	systemctl set-property --runtime system.slice CPUWeight= MemoryLow= IOWeight=
	systemctl daemon-reexec
	limited
	passed "systemd leaves it its cgroups"

	systemctl restart muster
	await 60 "the task after a restart" sh -c 'muster task list | grep -q RUNNING'
	[ "$(pid)" = "$task" ]
	dpkg -i /muster.deb
	await 60 "the task after an upgrade" sh -c 'muster task list | grep -q RUNNING'
	[ "$(pid)" = "$task" ]
	muster run --follow -- echo again | grep -q again
	passed "the task outlives restart and upgrade of the service"

	daemon() { systemctl show -P MainPID muster; }
	upgraded() { readlink "/proc/$(daemon)/exe" | grep -q '^/var/lib/muster/trial/'; }
	main=$(daemon)
	muster upgrade --health-timeout 3m /opt/good.tar.gz
	upgraded
	[ "$(daemon) $(pgrep -fx '/usr/bin/muster daemon') $(pid)" = "$main $main $task" ]
	[ -z "$(dpkg --verify muster)" ]
	passed "muster upgrade keeps the main process, the task and the package's files"

	muster upgrade /opt/broken.tar.gz 2>&1 | tee /dev/stderr | grep 'broken release'
	upgraded
	[ "$(daemon) $(pid)" = "$main $task" ]
	muster rollout cancel upgrade
	passed "a broken release is rolled back, and its output is reported"

	systemctl restart muster
	await 90 "the task after a restart" sh -c 'muster task list | grep -q RUNNING'
	upgraded
	passed "the upgrade survives a restart of the service"

	systemctl stop muster
	[ "$(pid)" = "$task" ]
	systemctl stop muster-tasks
	[ -z "$(pid)" ]
	passed "when the machine stops, the daemon ends first, and then its tasks"

	systemctl start muster
	await 90 "a leader again" sh -c 'muster node list -o wide | grep -q leader'
}

after_reboot() {
	trap events EXIT
	await 180 "the database, and then the worker" events_are "$starts $stops $starts"
	events
	trap - EXIT
	passed "a reboot lets a database flush for 40 s, stops its worker first, and starts it last"
}

remove_package() {
	await 90 "a leader after the reboot" sh -c 'muster node list -o wide | grep -q leader'
	muster run --cpus 0.2 --mem 48 -- sleep 10000 >/dev/null 2>&1 &
	await 60 "another task" pid
	dpkg -r muster
	[ -z "$(pid)" ]
	[ ! -e $tasks ]
	passed "removed, it leaves no task and no cgroup"

	[ -e /var/lib/muster ]
	said=$(dpkg --purge muster)
	echo "$said" | grep -q 'deleting /var/lib/muster'
	[ ! -e /var/lib/muster ]
	[ ! -e /etc/muster ]
	passed "purged, it leaves no data and no key"
}

if [ -e /rebooted ]; then
	after_reboot
	[ ! -e /muster.deb ] || remove_package
	exit
fi

if [ -e /muster.deb ]; then
	dpkg -i /muster.deb
	muster init --start >/dev/null
else
	cp -r /installed/* /
	muster init >/dev/null
	systemctl enable --now muster
fi
systemctl is-enabled -q muster
await 90 "a leader" sh -c 'muster node list -o wide | grep -q leader'
passed "muster is installed, and the service leads"

[ ! -e /muster.deb ] || restart_and_upgrade

# The services have the label that Compose sets for depends_on, because this machine has no images.
cat >/tmp/db.yaml <<'DB'
id: /shop/db
cmd: |
  note() { echo "$(date +%s%N) $1" >>events; }
  trap 'rm ready; note db-stops; sleep 40; note db-flushed; exit' TERM
  sleep 10; note db-ready; touch ready; sleep 20000 & wait
cpus: 0.1
taskKillGracePeriodSeconds: 120
healthChecks:
- {protocol: COMMAND, command: {value: test -e ready}, delaySeconds: 0, intervalSeconds: 3, timeoutSeconds: 120}
DB
cat >/tmp/worker.yaml <<'WORKER'
id: /shop/worker
cmd: |
  note() { echo "$(date +%s%N) $1" >>events; }
  trap 'sleep 5; note worker-stopped; exit' TERM
  note worker-starts; sleep 20000 & wait
cpus: 0.1
labels: {muster.compose.depends-on: /shop/db}
WORKER
muster service run --in-turn /tmp/db.yaml /tmp/worker.yaml
await 60 "the worker" events_are "$starts"
touch /run/rebooting /rebooted
echo "VM: rebooting"
systemctl reboot
