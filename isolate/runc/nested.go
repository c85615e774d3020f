package runc

import (
	"fmt"
	"slices"
	"strings"

	"muster/isolate"
	"muster/isolate/runc/state"
)

// parentOf returns the container that spec is to be nested in. It fails unless that container is running.
func (d *Driver) parentOf(spec isolate.Spec) (*state.Parent, *state.Task, error) {
	refuse := func(why string) error {
		return fmt.Errorf("container %s: %w: its parent %s %s", spec.ID, isolate.ErrStart, spec.Parent, why)
	}
	if err := checkID(spec.Parent); err != nil {
		return nil, nil, err
	}
	dir := d.dir(spec.Parent)
	started, err := dir.ReadStart()
	if err != nil {
		return nil, nil, err
	}
	if started == nil {
		return nil, nil, refuse("is not running")
	}
	ended, err := dir.ReadExit()
	if err != nil {
		return nil, nil, err
	}
	task, err := dir.ReadTask()
	switch {
	case err != nil:
		return nil, nil, err
	case ended != nil || !started.Alive():
		return nil, nil, refuse("has ended")
	case task.Debug:
		return nil, nil, refuse("is a debug container, which cannot have nested containers")
	case state.FrozenTree(started.Cgroups):
		return nil, nil, fmt.Errorf("container %s: %w, or one that it is nested in: %s", spec.ID, isolate.ErrFrozen, spec.Parent)
	}
	return &state.Parent{ID: string(spec.Parent), StartRecord: *started}, task, nil
}

// nest makes task a child of the running container spec.Parent. It registers the child with the parent before
// it checks that the parent is running. If the parent is destroyed concurrently, either Destroy sees the child, or nest
// sees that the parent is gone.
func (d *Driver) nest(task *state.Task, spec isolate.Spec) error {
	if err := d.addNested(spec); err != nil {
		if isGone(err) {
			return fmt.Errorf("container %s: %w: its parent %s is not running", spec.ID, isolate.ErrStart, spec.Parent)
		}
		return err
	}
	parent, above, err := d.parentOf(spec)
	if err != nil {
		return err
	}
	task.Parent = parent
	task.Cgroup = above.Cgroup + "/" + string(spec.ID)
	task.Users = above.Users
	d.rights.dropNewerDevices(&task.Rights, &above.Rights)
	if !spec.Debug && spec.Network == nil {
		shareNetwork(task, above)
	}
	return nil
}

func (d *Driver) addNested(spec isolate.Spec) error {
	if d.transient.contains(spec.ID) {
		return nil // the store has recorded the parent
	}
	return d.dir(spec.Parent).AddNested(string(spec.ID))
}

// inHostNetwork reports whether a container uses the host's network, either directly or through its parent. The result
// is unspecified if the parent no longer exists.
func (d *Driver) inHostNetwork(spec isolate.Spec) bool {
	if spec.Network != nil && spec.Network.Namespace != "" {
		return false
	}
	if spec.Parent == "" {
		return true
	}
	above, err := d.dir(spec.Parent).ReadTask()
	return err != nil || above.Netns == ""
}

// shareNetwork gives a nested container its parent's network namespace and /etc files.
func shareNetwork(task, above *state.Task) {
	task.Netns = above.Netns
	for _, file := range above.Files {
		task.Files = slices.DeleteFunc(task.Files, func(own state.Mount) bool { return own.Target == file.Target })
		task.Files = append(task.Files, file)
	}
}

// resolveDebug builds the task description for a debug container, which runs inside its parent. Any setting that spec
// does not define is inherited from the parent.
func (d *Driver) resolveDebug(spec isolate.Spec) (*state.Task, error) {
	if err := checkDebugSpec(spec); err != nil {
		return nil, err
	}
	path, args, err := command(spec.Command)
	if err != nil {
		return nil, err
	}
	parent, above, err := d.parentOf(spec)
	if err != nil {
		return nil, err
	}
	task := &state.Task{
		ID: string(spec.ID), Home: d.parent(), Debug: true,
		Path: path, Args: args, Env: mergeEnv(above.Env, spec.Env), Dir: above.Dir,
		UID: above.UID, GID: above.GID, Groups: above.Groups, Rights: above.Rights, Seccomp: above.Seccomp,
		Reaper: spec.Transient && above.First, // the parent's PID 1 may never reap the orphans of a check
	}
	if task.Seccomp && len(task.Rights.Filter) == 0 { // the parent's shim has applied a built-in filter
		if err := d.rights.useDefaultFilter(0, &task.Rights); err != nil {
			return nil, err
		}
	}
	if spec.WorkDir != "" {
		task.Dir = spec.WorkDir
	}
	builtIn, err := resolveBuiltIn(task, above)
	if err != nil {
		return nil, err
	}
	if spec.User != "" && builtIn && above.Docker {
		who, err := lookupContainerUser(fmt.Sprintf("/proc/%d/root", parent.PID), spec.User)
		if err != nil {
			return nil, err
		}
		task.UID, task.GID, task.Groups = who.Uid, who.Gid, supplementaryGroups(who, &task.Rights)
		task.Env = mergeEnv(task.Env, mergeEnv([]string{"HOME=" + who.Home}, spec.Env))
	} else if spec.User != "" {
		who, err := lookupUser(spec.User)
		if err != nil {
			return nil, err
		}
		task.UID, task.GID, task.Groups = who.Uid, who.Gid, supplementaryGroups(who, &task.Rights)
	}
	d.setOutputFiles(task, spec)
	task.PipeOutput = spec.BuiltIn
	setAttachOptions(task, spec)
	return task, nil
}

// checkDebugSpec rejects settings that a debug container cannot have, because it shares them with its parent.
func checkDebugSpec(spec isolate.Spec) error {
	refuse := func(what string) error {
		return fmt.Errorf("%w: a debug container has %s of its parent", isolate.ErrStart, what)
	}
	switch {
	case spec.Parent == "":
		return fmt.Errorf("%w: a debug container needs a parent", isolate.ErrStart)
	case spec.Root != nil:
		return refuse("the root")
	case len(spec.Volumes) > 0:
		return refuse("the volumes")
	case spec.Network != nil:
		return refuse("the network")
	case spec.Hostname != "":
		return refuse("the host name")
	}
	return checkSupported(spec)
}

// mergeEnv merges two environments. Variables in upper override those in lower.
func mergeEnv(lower, upper []string) []string {
	names := make(map[string]bool, len(upper))
	for _, v := range upper {
		name, _, _ := strings.Cut(v, "=")
		names[name] = true
	}
	kept := slices.DeleteFunc(slices.Clone(lower), func(v string) bool {
		name, _, _ := strings.Cut(v, "=")
		return names[name]
	})
	return append(kept, upper...)
}

// cgroup returns a container's cgroup. task is nil if task.json is missing or damaged.
func (d *Driver) cgroup(id isolate.ID, task *state.Task) string {
	if task != nil {
		return task.Cgroup
	}
	for _, parent := range state.ParentCgroups(d.parent()) {
		if removed, err := state.CgroupsRemoved(parent + "/" + string(id)); err == nil && !removed {
			return parent + "/" + string(id)
		}
	}
	return d.parent() + "/" + string(id)
}

// unnest removes a destroyed container from its parent's list of children.
func (d *Driver) unnest(id isolate.ID, task *state.Task) error {
	if task == nil || task.Parent == nil || d.transient.contains(id) {
		return nil // not registered in a parent's directory
	}
	return d.dir(isolate.ID(task.Parent.ID)).RemoveNested(string(id))
}
