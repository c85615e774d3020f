package network

import (
	"fmt"
	"slices"
	"strings"

	"muster/isolate/network/cluster"
	"muster/node/agent/state"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/tenant"
	"muster/node/network/rules"
	"muster/offers/mesos"
)

// ProtectTask applies allowFrom and group isolation to a task before its command starts.
func (f *Feature) ProtectTask(t *state.Task) error {
	if local, ok := localTask(t); ok && f.rules != nil {
		if err := f.rules.Protect(local); err != nil {
			return fmt.Errorf("apply allowFrom or group isolation (see `muster doctor`): %w", err)
		}
	}
	return nil
}

func (f *Feature) localTasks() (all []rules.LocalTask) {
	for _, t := range f.cfg.Agent.State().Tasks {
		if local, ok := localTask(t); ok {
			all = append(all, local)
		}
	}
	return all
}

// localTask returns false for a task that has no container, or belongs to no service or job.
func localTask(t *state.Task) (rules.LocalTask, bool) {
	id := t.Task.GetTaskId().GetValue()
	local := rules.LocalTask{Backend: id, Path: tenant.PathOfTask(t.Framework, id), Job: t.Framework.GetName() == "metronome"}
	if local.Path == "" || t.ContainerID == "" || t.Task.GetState().Terminal() {
		return local, false
	}
	if t.Executor != nil && !local.Job {
		local.Backend = placement.InstanceOfTask(id)
	}
	local.Container, _, _ = strings.Cut(t.ContainerID, ".")
	local.Restricted = slices.ContainsFunc(t.Info.GetLabels().GetLabels(), func(l *mesos.Label) bool {
		return l.GetKey() == placement.RestrictedLabel
	})
	for _, r := range slices.Concat(t.Info.GetResources(), t.Executor.GetResources()) {
		for _, ports := range r.GetRanges().GetRange() {
			for p := ports.GetBegin(); r.GetName() == "ports" && p <= ports.GetEnd(); p++ {
				local.HostPorts = append(local.HostPorts,
					cluster.Port{Protocol: "tcp", Number: uint16(p)}, cluster.Port{Protocol: "udp", Number: uint16(p)})
			}
		}
	}
	return local, true
}
