package hosts

import "os/exec"

// own is a shell script that runs in new mount and UTS namespaces. It sets the hostname, mounts a private
// /var/lib/muster and executes the remaining arguments.
const own = `echo "$0" >/proc/sys/kernel/hostname && mount -t tmpfs none /var/lib && mkdir /var/lib/muster && mount --bind "$1" /var/lib/muster && shift && exec "$@"`

// Command returns a command that runs with the host's name as its hostname and dir as its /var/lib/muster. Start it
// inside Do.
func (h *Host) Command(dir, program string, args ...string) *exec.Cmd {
	return exec.Command("unshare", append([]string{"--mount", "--uts", "--propagation", "slave", "sh", "-c", own, h.Name, dir, program}, args...)...)
}
