package runc

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/isolate/diskquota"
	"muster/isolate/runc/state"
	"muster/offers/mesos"
)

// maxHostname is the maximum length of a host name.
// Linux: include/uapi/linux/utsname.h, __NEW_UTS_LEN.
const maxHostname = 64

// resolve converts a Spec to the fully resolved Task that the shim reads.
func (d *Driver) resolve(spec isolate.Spec) (*state.Task, error) {
	make := d.resolveTask
	if spec.Debug {
		make = d.resolveDebug
	}
	task, err := make(spec)
	if err != nil || spec.Parent == "" {
		return task, err
	}
	return task, d.nest(task, spec)
}

// resolveTask builds the task of a regular container, which has its own mounts and processes.
func (d *Driver) resolveTask(spec isolate.Spec) (*state.Task, error) {
	if err := checkSupported(spec); err != nil {
		return nil, err
	}
	if isolate.NeedsNetworkNamespace(spec.Container) && spec.Network == nil && spec.Parent == "" {
		return nil, fmt.Errorf("%w: container networks are not supported", isolate.ErrStart)
	}
	if spec.Parent != "" && spec.Hostname != "" && spec.Network == nil {
		return nil, fmt.Errorf("%w: a nested container cannot set a host name unless it has its own network", isolate.ErrStart)
	}
	if len(spec.Hostname) > maxHostname {
		return nil, fmt.Errorf("%w: hostname is %d characters long, over the limit of %d", isolate.ErrStart, len(spec.Hostname), maxHostname)
	}
	if spec.Parent != "" && spec.Privileged {
		return nil, fmt.Errorf("%w: docker.privileged: a nested container cannot have more privileges than its parent", isolate.ErrStart)
	}
	path, args, err := "", []string{"pause"}, error(nil)
	if !spec.Pause {
		path, args, err = command(spec.Command)
	}
	if err != nil {
		return nil, err
	}
	who, err := commandUser(spec)
	if err != nil {
		return nil, err
	}
	rights, confined, err := d.rights.forSpec(&spec, who.Uid == 0, d.inHostNetwork(spec))
	if err == nil && spec.HighLimits {
		rights.Limits, err = withHighFileLimit(rights.Limits)
	}
	if err != nil {
		return nil, err
	}
	limits := d.limits(spec)
	if limits.CPUs, err = d.selectCPUs(spec); err != nil {
		return nil, err
	}
	if err := chownSandbox(spec, who); err != nil {
		return nil, err
	}
	if who.Uid != 0 || spec.Parent == "" { // root in a nested container can write without owning the sandbox
		if err := chownDirs(spec.ChownDirs, who.Uid, who.Gid); err != nil {
			return nil, err
		}
	}
	task := &state.Task{
		ID:       string(spec.ID),
		Boot:     spec.Boot,
		InitStep: spec.Step != nil,
		Cgroup:   filepath.Join(d.parent(), string(spec.ID)),
		Home:     d.parent(),
		Path:     path,
		Args:     args,
		Env:      spec.Env,
		Dir:      cmp.Or(spec.WorkDir, isolate.SandboxPath),
		UID:      who.Uid,
		GID:      who.Gid,
		Groups:   supplementaryGroups(who, &rights),
		Hostname: spec.Hostname,
		Stage:    d.stage(),
		Limits:   limits,
		Rights:   rights,
		Seccomp:  confined,
		Outer:    spec.TopLevelSandbox,
		Sysctls:  spec.Sysctls,
		Stop:     spec.StopSignal,
		First:    spec.RunAsInit && !rights.HostPIDs && !rights.ParentPIDs,
	}
	d.separateIfBatch(task, spec)
	if err := d.separateIfRevocable(task, spec); err != nil {
		return nil, err
	}
	if spec.Container.GetDocker() != nil {
		task.Env, task.Docker = withHostnameVariable(task.Env, spec.Hostname), true
	}
	if d.cfg.Users && spec.Parent == "" && canUseUserNamespace(&rights) {
		task.Users = firstHostID(cmp.Or(isolate.ID(spec.WritableLayer), spec.ID)) // a layer stores the host's IDs
	}
	d.setOutputFiles(task, spec)
	task.PipeOutput = spec.BuiltIn
	setAttachOptions(task, spec)
	sandbox := state.Mount{Source: spec.Sandbox, Target: isolate.SandboxPath, Write: true, Whole: true}
	if task.Outer != "" {
		sandbox.Within = spec.Sandbox
	}
	if spec.Root != nil {
		task.Root, task.Entrypoint, task.Hold = root(spec.Root), spec.Root.Entrypoint, spec.Root.Hold
		task.Mounts = []state.Mount{sandbox}
		if err := addHostEtcFiles(task, spec.Network); err != nil {
			return nil, err
		}
		if err := joinNetwork(task, spec.Network); err != nil {
			return nil, err
		}
		return task, d.addVolumes(task, spec)
	}
	tmp, err := d.makeTmpDir(spec)
	if err != nil {
		return nil, err
	}
	if err := d.host.addMounts(task); err != nil {
		return nil, err
	}
	task.Mounts = append(task.Mounts, state.Mount{Source: tmp, Target: "/tmp", Write: true}, sandbox)
	// Also mount the sandbox at its host path, because the variable MESOS_DIRECTORY holds that path.
	shown := sandbox
	shown.Target = spec.Sandbox
	task.Shown = []state.Mount{shown}
	hidden, err := resolveSymlinks(spec.HiddenPaths)
	if err != nil {
		return nil, err
	}
	task.Masked = append(task.Masked[:len(task.Masked):len(task.Masked)], hidden...)
	for _, path := range task.Masked { // create hidden paths in the container's /tmp that lead to the sandbox
		if way, there := strings.CutPrefix(path, "/tmp/"); there && strings.HasPrefix(spec.Sandbox, path+"/") {
			if err := os.MkdirAll(filepath.Join(tmp, way), 0o755); err != nil {
				return nil, err
			}
		}
	}
	if err := joinNetwork(task, spec.Network); err != nil {
		return nil, err
	}
	return task, d.addVolumes(task, spec)
}

// withHostnameVariable adds HOSTNAME to env unless it is already set, as Docker does.
func withHostnameVariable(env []string, hostname string) []string {
	if slices.ContainsFunc(env, func(v string) bool { return strings.HasPrefix(v, "HOSTNAME=") }) {
		return env
	}
	if hostname == "" {
		hostname, _ = os.Hostname() // the container uses the host's name; on error, HOSTNAME is empty
	}
	return append(slices.Clip(env), "HOSTNAME="+hostname)
}

// joinNetwork configures a task to run in the given network namespace, and to use that network's files in /etc.
func joinNetwork(task *state.Task, n *isolate.Network) error {
	if n == nil {
		return nil
	}
	task.Netns = n.Namespace
	for _, name := range slices.Sorted(maps.Keys(n.Files)) {
		task.Files = append(task.Files, state.Mount{Source: n.Files[name], Target: filepath.Join("/etc", name)})
	}
	var err error
	if task.Networks, err = proto.Marshal(&mesos.ContainerStatus{NetworkInfos: n.Infos}); err != nil {
		return fmt.Errorf("encode the container's networks: %w", err)
	}
	return nil
}

func root(r *isolate.Root) *state.Root {
	if r == nil {
		return nil
	}
	return &state.Root{
		Layers: r.Layers, Scratch: r.Scratch, ReadOnly: r.ReadOnly, Writable: r.Writable, Persistent: r.Persistent,
	}
}

// addHostEtcFiles adds the host's /etc/hostname, /etc/hosts and /etc/resolv.conf to a container with an image. It skips
// any file that the container's network already provides.
func addHostEtcFiles(task *state.Task, n *isolate.Network) error {
	for _, name := range []string{"hostname", "hosts", "resolv.conf"} {
		if n != nil && n.Files[name] != "" {
			continue
		}
		path := filepath.Join("/etc", name)
		real, err := resolveSymlinks([]string{path})
		if err != nil {
			return err
		}
		for _, source := range real {
			task.Files = append(task.Files, state.Mount{Source: source, Target: path})
		}
	}
	return nil
}

// setOutputFiles sets the paths of the stdout and stderr files. A container without a sandbox has none.
func (d *Driver) setOutputFiles(task *state.Task, spec isolate.Spec) {
	if spec.Sandbox != "" {
		task.Stdout, task.Stderr = filepath.Join(spec.Sandbox, "stdout"), filepath.Join(spec.Sandbox, "stderr")
	}
}

// addVolumes adds spec's volumes to task. Volumes inside the sandbox are mounted before the sandbox is bind-mounted
// into the container, so that they appear at both of the sandbox's paths. All other volumes are mounted last.
func (d *Driver) addVolumes(task *state.Task, spec isolate.Spec) error {
	hidden := slices.Concat(spec.HiddenPaths, d.host.hidden)
	if d.cfg.TransientDir != "" {
		hidden = append(hidden, d.cfg.TransientDir)
	}
	hidden, err := resolveSymlinks(hidden)
	if err != nil {
		return err
	}
	task.Sandbox, task.Hidden = spec.Sandbox, hidden
	if err := shareMounts(task, spec.Mounter); err != nil {
		return err
	}
	outerFirst := slices.SortedStableFunc(slices.Values(spec.Volumes), func(a, b isolate.Volume) int { return len(a.Target) - len(b.Target) })
	for _, v := range outerFirst {
		m := state.Mount{
			Source: v.Source, Image: root(v.Image), Memory: v.Memory, Within: v.Within,
			Target: v.Target, Write: !v.ReadOnly, Whole: v.Within != "",
			Init: v.Init != "", CopyImage: v.Init == isolate.InitFromImage,
		}
		// An image's /etc/localtime often links to the file of UTC, which must keep its content.
		m.CoverLink = v.Target == "/etc/localtime" && spec.Root != nil && (spec.BuiltIn || v.Files != nil)
		if v.Files != nil {
			addFiles(task, &m, v.Files)
		}
		switch {
		case v.Device:
			if err := addBlockDevice(task, v); err != nil {
				return err
			}
		case filepath.IsAbs(v.Target):
			task.Last = append(task.Last, m)
		case filepath.IsLocal(v.Target):
			task.Inside = append(task.Inside, m)
		default:
			return fmt.Errorf("%w: volume at %s: the path is outside the sandbox", isolate.ErrStart, v.Target)
		}
	}
	return nil
}

// checkSupported rejects settings that this driver would otherwise silently ignore.
func checkSupported(spec isolate.Spec) error {
	c := spec.Container
	switch {
	case spec.Root == nil && c.GetType() == mesos.ContainerInfo_MESOS && c.GetDocker() != nil:
		return fmt.Errorf("%w: container.docker requires type DOCKER; for type MESOS, set the image in container.mesos.image", isolate.ErrStart)
	case spec.Root == nil && (c.GetDocker() != nil || c.GetMesos().GetImage() != nil):
		return fmt.Errorf("%w: container images are not supported", isolate.ErrStart)
	case len(c.GetVolumes()) > 0:
		return fmt.Errorf("%w: volumes of this kind are not supported: %v", isolate.ErrStart, c.GetVolumes()[0].GetContainerPath())
	}
	return nil
}

// command returns the executable and its full argument vector.
func command(c *mesos.CommandInfo) (string, []string, error) {
	switch {
	case c.GetShell() && (c == nil || c.Value == nil):
		return "", nil, fmt.Errorf("%w: a shell command needs a value", isolate.ErrStart)
	case c.GetShell():
		return "/bin/sh", []string{"sh", "-c", c.GetValue()}, nil
	case c.GetValue() == "":
		return "", nil, fmt.Errorf("%w: command.value must be set to the executable to run", isolate.ErrStart)
	case len(c.GetArguments()) == 0:
		return c.GetValue(), []string{c.GetValue()}, nil
	default:
		return c.GetValue(), c.GetArguments(), nil
	}
}

// makeTmpDir creates the container's private /tmp, which counts towards its disk quota.
func (d *Driver) makeTmpDir(spec isolate.Spec) (string, error) {
	tmp := isolate.TmpDir(d.cfg.Dir, spec.ID)
	if err := os.MkdirAll(tmp, 0o700); err != nil {
		return "", err
	}
	if err := diskquota.JoinProject(cmp.Or(spec.TopLevelSandbox, spec.Sandbox), tmp); err != nil {
		return "", err
	}
	return tmp, os.Chmod(tmp, 0o777|os.ModeSticky) // Chmod is not affected by the umask
}
