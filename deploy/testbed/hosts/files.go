package hosts

import (
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
)

// own is a shell script that runs in new mount and UTS namespaces. It sets the hostname, mounts a private
// /var/lib/muster and an empty /etc/resolv.conf, and executes the remaining arguments.
const own = `set -e
echo "$0" >/proc/sys/kernel/hostname
mount -t tmpfs none /var/lib
mkdir /var/lib/muster
mount --bind "$1" /var/lib/muster
if [ -e /etc/resolv.conf ]; then
	touch /var/lib/resolv.conf
	mount --bind /var/lib/resolv.conf /etc/resolv.conf
fi
shift
exec "$@"`

// Command returns a command that runs with the host's name as its hostname and dir as its /var/lib/muster. Start it
// inside Do. Each command has its own mount namespace, unless the host has been booted.
func (h *Host) Command(dir, program string, args ...string) *exec.Cmd {
	if h.holder != nil {
		enter := []string{"--mount", "--uts", "--target", strconv.Itoa(h.holder.Process.Pid), program}
		return exec.Command("nsenter", append(enter, args...)...)
	}
	unshare := []string{"--mount", "--uts", "--propagation", "slave", "sh", "-c", own, h.Name, dir, program}
	return exec.Command("unshare", append(unshare, args...)...)
}

// Boot creates one mount namespace that all of the host's commands share until PowerOff. A restarted daemon then sees
// the mounts of the previous daemon. dir becomes the host's /var/lib/muster. The host gets a new boot ID, and an
// empty /run/muster-checks.
func (h *Host) Boot(dir string) error {
	// The holder exits when this process does, because its standard input closes.
	holder := h.Command(dir, "sh", "-c", `set -e
cat /proc/sys/kernel/random/uuid >/var/lib/boot_id
mount --bind /var/lib/boot_id /proc/sys/kernel/random/boot_id
mkdir -p -m 700 /run/muster-checks
mount -t tmpfs -o noexec,mode=700 none /run/muster-checks
echo
exec cat`)
	var stderr strings.Builder
	holder.Stderr = &stderr
	_, inErr := holder.StdinPipe()
	out, outErr := holder.StdoutPipe()
	if err := errors.Join(inErr, outErr, h.Do(holder.Start)); err != nil {
		return fmt.Errorf("boot %s: %w", h.Name, err)
	}
	if _, err := out.Read(make([]byte, 1)); err != nil {
		err = errors.Join(err, holder.Wait())
		return fmt.Errorf("boot %s: %w: %s", h.Name, err, &stderr)
	}
	h.holder = holder
	return nil
}

// Shell runs a script on the host, and stops at the first command that fails. Unless the host has been booted, the
// script sees the caller's files.
func (h *Host) Shell(script string, env ...string) error {
	cmd := exec.Command("sh", "-euxc", script)
	if h.holder != nil {
		cmd = h.Command("", "sh", "-euxc", script)
	}
	cmd.Env = append(cmd.Environ(), env...)
	return h.Do(func() error {
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%w:\n%s", err, out)
		}
		return nil
	})
}
