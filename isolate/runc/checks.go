package runc

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"muster/isolate"
	"muster/isolate/network/netns"
	"muster/isolate/reconcile"
	"muster/isolate/runc/state"
)

const resolvConf = "/etc/resolv.conf"

// Checks returns the checks of the mounts, cgroups and AppArmor profile of containers.
func (d *Driver) Checks() reconcile.Checks {
	return reconcile.Checks{
		reconcile.EtcFiles:        d.forEachRunning(checkEtcFiles),
		reconcile.HiddenPaths:     d.forEachRunning(d.checkHiddenPaths),
		reconcile.NamespaceMounts: d.forEachRunning(d.checkNamespaceMount),
		reconcile.TaskCgroups:     d.forEachRunning(checkCgroups),
		reconcile.AppArmor:        d.checkAppArmor,
	}
}

// CoveredPaths returns the machine's paths that containers without an image have mounts on. The kernel removes such a
// mount when the machine replaces the file. Linux: fs/namespace.c, __detach_mounts.
func (d *Driver) CoveredPaths() ([]string, error) {
	var t state.Task
	err := d.host.addMounts(&t)
	paths := []string{"/etc/hostname", "/etc/hosts", resolvConf}
	for _, path := range slices.Concat(t.Masked, d.host.hidden) { // the latter includes links and missing paths
		if !slices.ContainsFunc(t.Masked, func(dir string) bool { return strings.HasPrefix(path, dir+"/") }) {
			paths = append(paths, path)
		}
	}
	return paths, err
}

// runningContainer holds the records of a container whose first process is alive.
type runningContainer struct {
	*state.Task
	started *state.StartRecord
}

func (c runningContainer) proc(name string) string {
	return fmt.Sprintf("/proc/%d/%s", c.started.PID, name)
}

func (d *Driver) forEachRunning(check func(runningContainer, reconcile.Fix) error) reconcile.Check {
	return func(fix reconcile.Fix) error {
		ids, errs := d.List()
		for _, id := range ids {
			started, err := d.dir(id).ReadStart()
			if started == nil || !started.Alive() {
				errs = errors.Join(errs, err)
				continue
			}
			task, err := d.dir(id).ReadTask()
			if err == nil && !task.Debug {
				err = check(runningContainer{task, started}, fix)
			}
			if err != nil && started.Alive() {
				errs = errors.Join(errs, fmt.Errorf("container %s: %w", id, err))
			}
		}
		return errs
	}
}

func checkEtcFiles(c runningContainer, fix reconcile.Fix) (errs error) {
	if c.Root != nil {
		return nil // the container has copies
	}
	for _, m := range c.Files {
		if _, err := os.Lstat(m.Target); err != nil && m.Target == resolvConf {
			errs = errors.Join(errs, fmt.Errorf("cannot provide its name servers: %w", err))
		}
		errs = errors.Join(errs, c.ensureCovered(m.Target, fix, func(bool) (string, error) { return m.Source, nil }))
	}
	return errs
}

// checkHiddenPaths also hides the paths that were created or configured after the container had started.
func (d *Driver) checkHiddenPaths(c runningContainer, fix reconcile.Fix) error {
	if c.Root != nil {
		return nil // the container does not see the machine's files
	}
	added, errs := resolveSymlinks(d.host.hidden)
	added = slices.DeleteFunc(added, func(path string) bool {
		wouldHide := func(m state.Mount) bool { return strings.HasPrefix(m.Target, path+"/") }
		return slices.Contains(c.Masked, path) || slices.ContainsFunc(slices.Concat(c.Shown, c.Last), wouldHide)
	})
	for _, path := range slices.Concat(c.Masked, added) {
		errs = errors.Join(errs, c.ensureCovered(path, fix, d.emptyPath))
	}
	return errs
}

// emptyPath returns an empty directory or an empty file.
func (d *Driver) emptyPath(isDir bool) (string, error) {
	if isDir {
		return d.stage(), nil
	}
	path := filepath.Join(d.cfg.Dir, ".empty")
	return path, os.WriteFile(path, nil, 0o444)
}

// ensureCovered mounts a replacement on path if the container sees the machine's own file there, other than through a
// volume. If path is a symlink, the mount covers the link itself.
func (c runningContainer) ensureCovered(path string, fix reconcile.Fix, replacement func(isDir bool) (string, error)) error {
	if slices.ContainsFunc(c.Last, func(m state.Mount) bool { return strings.HasPrefix(path+"/", m.Target+"/") }) {
		return nil
	}
	root, err := unix.Open(c.proc("root"), unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("open its root: %w", err)
	}
	defer unix.Close(root)
	target, err := unix.Openat2(root, path, &unix.OpenHow{
		Flags: unix.O_PATH | unix.O_NOFOLLOW | unix.O_CLOEXEC, Resolve: unix.RESOLVE_IN_ROOT | unix.RESOLVE_NO_SYMLINKS,
	})
	if isGone(err) || errors.Is(err, unix.ELOOP) || errors.Is(err, unix.ENOTDIR) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("open %s: %w", path, err)
	}
	defer unix.Close(target)
	// The start is recorded just before the command runs, so the container already has its own root.
	var machine unix.Stat_t
	if unix.Lstat(path, &machine) != nil || !sameFile(target, &machine) {
		return nil
	}
	return fix("the machine's "+path+" has been replaced", func() error {
		source, err := replacement(machine.Mode&unix.S_IFMT == unix.S_IFDIR)
		if err != nil {
			return err
		}
		return c.mountReadOnly(source, target)
	})
}

// mountReadOnly mounts a path of the host on a file descriptor in the container's mount namespace.
func (c runningContainer) mountReadOnly(source string, target int) error {
	file, err := os.Open(source)
	if err != nil {
		return err
	}
	defer file.Close()
	tree, err := state.CopyMount(int(file.Fd()), state.Mount{Source: source}, nil)
	if err != nil {
		return err
	}
	defer unix.Close(tree)
	return onDisposableThread(func() error {
		if err := enterMountNamespace(c.started); err != nil {
			return err
		}
		return unix.MoveMount(tree, "", target, "", unix.MOVE_MOUNT_F_EMPTY_PATH|unix.MOVE_MOUNT_T_EMPTY_PATH)
	})
}

// checkNamespaceMount restores the mount through which nested containers join a container's network.
func (d *Driver) checkNamespaceMount(c runningContainer, fix reconcile.Fix) error {
	if c.Netns == "" || netns.Mounted(c.Netns) {
		return nil
	}
	return fix(c.Netns+" is not mounted", func() error {
		defer d.locks.lock(isolate.ID(c.ID))() // the network is removed only after Destroy
		if !c.started.Alive() {
			return nil
		}
		return unix.Mount(c.proc("ns/net"), c.Netns, "", unix.MS_BIND, "")
	})
}

// checkCgroups only reports. Moving processes back would leave their memory and their sockets in the other cgroup.
func checkCgroups(c runningContainer, _ reconcile.Fix) error {
	if c.Parent != nil {
		return nil // a nested container may share its parent's cgroups
	}
	body, err := os.ReadFile(c.proc("cgroup"))
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(body)) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, path, _ := strings.Cut(rest, ":")
		name, _, _ := strings.Cut(controllers, ",")
		limits := slices.Contains([]string{"", "cpu", "memory", "pids"}, name) && c.started.Cgroups[name] != ""
		if limits && !strings.Contains(path+"/", c.Cgroup+"/") {
			return fmt.Errorf("its process %d was moved from cgroup %s to %s", c.started.PID, c.Cgroup, path)
		}
	}
	if isSeparated(c.Task) && state.HasMemoryLimit(c.Home) {
		return fmt.Errorf("it is revocable and runs outside the new memory limit of cgroup %s: restart its task", c.Home)
	}
	if c.Limits.Batch && state.HasOwnLimits(c.Home) {
		return fmt.Errorf("it is a batch task and runs outside the new limits of cgroup %s: restart its task", c.Home)
	}
	if state.IsCgroupV2() && c.Limits.Memory > 0 {
		if _, err := os.Stat(filepath.Join(c.started.Cgroups[""], "memory.max")); err != nil {
			return fmt.Errorf("its memory controller was disabled: %w", err)
		}
	}
	return nil
}
