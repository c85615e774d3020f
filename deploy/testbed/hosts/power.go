package hosts

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"muster/isolate/network/netns"
)

// Processes returns the names of the processes in the host's network namespace, by PID.
func (h *Host) Processes() (map[int]string, error) {
	var own unix.Stat_t
	statErr := unix.Stat(h.Namespace, &own)
	entries, err := os.ReadDir("/proc")
	if err = errors.Join(statErr, err); err != nil {
		return nil, fmt.Errorf("list processes of %s: %w", h.Name, err)
	}
	names := map[int]string{}
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil && pid != os.Getpid() && on(pid, own) {
			names[pid] = nameOf(pid)
		}
	}
	return names, nil
}

// Suspend stops all processes of a host, including those that they start meanwhile.
func (h *Host) Suspend() error {
	names, err := h.Processes()
	freezeTrees(slices.Collect(maps.Keys(names)))
	return err
}

// PowerOff kills all processes of a booted host, including those in containers. It then gives the host a new,
// unconnected network namespace. Only the host's files survive.
func (h *Host) PowerOff() error {
	names, err := h.Processes()
	if err != nil {
		return err
	}
	for _, pid := range freezeTrees(slices.Collect(maps.Keys(names))) {
		_ = unix.Kill(pid, unix.SIGKILL) // the process may have died with its parent
	}
	if err := h.Kill(""); err != nil {
		return err
	}
	if h.holder != nil {
		_ = h.holder.Wait() // the error only reports the SIGKILL
		h.holder = nil
	}
	if err := errors.Join(h.Do(deleteCables), h.Release()); err != nil {
		return fmt.Errorf("power off %s: %w", h.Name, err)
	}
	return netns.Create(h.Namespace, func() error { return SetLinkUp("lo", "") })
}

// freezeTrees suspends the given processes and their descendants, and returns all their PIDs. The caller can then kill
// them without any process noticing that another has died.
func freezeTrees(pids []int) []int {
	for frozen := 0; frozen < len(pids); {
		for ; frozen < len(pids); frozen++ {
			_ = unix.Kill(pids[frozen], unix.SIGSTOP) // the process may have exited
		}
		files, _ := filepath.Glob("/proc/[0-9]*/status") // the pattern is valid
		for _, file := range files {
			text, _ := os.ReadFile(file) // the process may have exited
			_, ids, _ := strings.Cut(string(text), "\nPid:")
			var pid, parent int
			_, err := fmt.Sscanf(ids, "%d\nPPid: %d", &pid, &parent)
			if err == nil && slices.Contains(pids, parent) && !slices.Contains(pids, pid) {
				pids = append(pids, pid)
			}
		}
	}
	return pids
}

// deleteCables deletes the veth devices of the calling thread's network namespace, so that their names can be reused
// immediately. The kernel would delete them only some time after the namespace is released.
func deleteCables() error {
	links, err := netlink.LinkList()
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return err
	}
	for _, link := range links {
		if link.Type() != "veth" {
			continue
		}
		if err := netlink.LinkDel(link); err != nil && !errors.Is(err, unix.ENODEV) {
			return err
		}
	}
	return nil
}
