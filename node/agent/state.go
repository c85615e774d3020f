package agent

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"muster/isolate"
	"muster/node/agent/apicontainer"
	"muster/node/agent/sandbox"
	"muster/node/agent/state"
)

// State returns a snapshot of the agent's state, without waiting for the event loop.
func (a *Agent) State() *state.Agent {
	s := a.published.Read()
	s.Incarnation, s.Started, s.Term, s.Counts, s.Disks = a.incarnation, a.started, a.term.Load(), a.counts.Read(), a.watcher.DiskUses()
	s.GCStats = a.collector.Stats()
	s.UnavailableVolumes, s.UnreadableContainers = len(a.volumes.Problems()), a.supervisor.Unreadable()
	return s
}

// ErrNoSandbox means that the requested sandbox is unknown.
var ErrNoSandbox = errors.New("unknown sandbox")

// SandboxUser returns the user that an executor runs or ran as, or "" if the executor is unknown.
func (a *Agent) SandboxUser(framework, executor string) string {
	s := a.published.Read()
	for _, e := range slices.Concat(s.Executors, s.CompletedExecutors) {
		if e.Framework.GetId().GetValue() == framework && e.Info.GetExecutorId().GetValue() == executor {
			return cmp.Or(e.Info.GetCommand().GetUser(), e.Framework.GetUser(), "root")
		}
	}
	for _, t := range slices.Concat(s.Tasks, s.Completed) {
		if t.Framework.GetId().GetValue() == framework && t.ExecutorID == executor {
			return cmp.Or(t.Task.GetUser(), t.Framework.GetUser(), "root")
		}
	}
	return ""
}

// Sandbox returns the host path of an executor's sandbox; run is a container ID
// or "latest". Command tasks have their task ID as executor ID.
func (a *Agent) Sandbox(framework, executor, run string) (string, error) {
	if !sandbox.IsValidFileName(framework) || !sandbox.IsValidFileName(executor) || !sandbox.IsValidFileName(run) {
		return "", fmt.Errorf("sandbox of %q: %w", executor, ErrNoSandbox)
	}
	found := a.published.Sandbox(framework, executor, run)
	if found == "" {
		found = a.sandboxes.Find(framework, executor, run)
	}
	if found == "" {
		return "", fmt.Errorf("sandbox of executor %s of framework %s: %w", executor, framework, ErrNoSandbox)
	}
	return found, nil
}

// findContainer returns the task or executor container with the given path.
func (a *Agent) findContainer(path string) (apicontainer.Parent, bool) {
	c, known := a.work.ContainerAt(path)
	return apicontainer.Parent{ID: isolate.ID(path), Directory: c.Directory, User: c.User, Volumes: c.Volumes, Running: c.Running, Exited: c.Exited}, known
}
