#!/bin/sh
# Prints a container's user, capabilities, mounts and resolver, and then "ready". After the stop signal, it prints which
# processes received it. Each line has the form "key: word...". Addresses and other details of the machine are
# normalized.

# These are in the kernel's order.
capability_names='CHOWN DAC_OVERRIDE DAC_READ_SEARCH FOWNER FSETID KILL SETGID SETUID SETPCAP LINUX_IMMUTABLE
	NET_BIND_SERVICE NET_BROADCAST NET_ADMIN NET_RAW IPC_LOCK IPC_OWNER SYS_MODULE SYS_RAWIO SYS_CHROOT SYS_PTRACE
	SYS_PACCT SYS_ADMIN SYS_BOOT SYS_NICE SYS_RESOURCE SYS_TIME SYS_TTY_CONFIG MKNOD LEASE AUDIT_WRITE AUDIT_CONTROL
	SETFCAP MAC_OVERRIDE MAC_ADMIN SYSLOG WAKE_ALARM BLOCK_SUSPEND AUDIT_READ PERFMON BPF CHECKPOINT_RESTORE'

# Runtimes protect these paths, but not every kernel has them.
optional_paths='/proc/acpi /proc/asound /proc/bus /proc/kcore /proc/keys /proc/latency_stats /proc/sched_debug
	/proc/scsi /proc/sysrq-trigger /proc/timer_list /proc/timer_stats /sys/devices/virtual/powercap /sys/firmware'

print_privileges() {
	while read -r field value; do
		case $field in
		Uid: | Gid:) echo "$field ${value%%[!0-9]*}" ;;
		Groups: | NoNewPrivs: | Seccomp:) echo $field $value ;;
		Cap*) print_capabilities "$field" $((0x$value)) ;;
		esac
	done </proc/$$/status
}

print_capabilities() { # print_capabilities KEY BITS
	local line=$1 bits=$2
	for name in $capability_names; do
		[ $((bits & 1)) = 0 ] || line="$line $name"
		bits=$((bits >> 1))
	done
	echo "$line"
}

print_mounts() {
	for path in $optional_paths; do
		[ -e "$path" ] || echo "$path: absent"
	done
	busybox awk '{
		root = $4; path = $5; flags = $6; type = $(NF - 2); size = ""
		gsub(/,(no|rel|nodir)atime/, "", flags)
		gsub(/,/, " ", flags)
		if (path ~ "^/sys/fs/cgroup") { # one mount with cgroup v2, and several with v1
			path = "/sys/fs/cgroup"; type = "cgroup"
		} else if (path ~ "^/(proc|sys)/" && type == "tmpfs") {
			type = "masked"; flags = ""
		} else if (root != "/" && type != "proc") {
			type = "bind"
		} else if (match($NF, /size=[0-9]+k/)) {
			size = " " substr($NF, RSTART, RLENGTH)
		}
		print path ": " type (flags == "" ? "" : " " flags) size
	}' /proc/$$/mountinfo
}

print_resolver() {
	busybox awk '$1 ~ /^(nameserver|search|domain|options)$/ {
		line = $1 ":"
		for (i = 2; i <= NF; i++) {
			word = $i
			if ($1 == "nameserver" && word ~ /^127\./) word = "loopback"
			else if ($1 == "nameserver" && word !~ /^192\.0\.2\./) word = "bridge" # 192.0.2.0/24 is outside the machine
			if (word ~ /(^|\.)muster$/) word = "*.muster"
			if (word != previous) line = line " " word
			previous = word
		}
		print line
	}' /etc/resolv.conf
}

# The child runs until it gets SIGUSR1 from the main process.
child() {
	trap 'received=TERM' TERM
	trap 'finished=yes' USR1
	echo ready
	until [ "$finished" ]; do
		busybox sleep 1 &
		wait $!
	done
	echo child signal: $received
}

print_privileges
print_mounts | busybox sort -u
print_resolver
if [ $$ = 1 ]; then echo "PID 1: command"; else echo "PID 1: init"; fi

trap 'received=TERM' TERM
child &
child=$!
wait $child # returns at the stop signal
echo main signal: $received
busybox sleep 1 # a runtime may signal the processes one by one
kill -USR1 $child
wait $child
echo finished
