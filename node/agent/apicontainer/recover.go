package apicontainer

import (
	"errors"

	"muster/isolate"
	"muster/node/agent/checkpoint"
	"muster/node/agent/state"
)

// Restore rebuilds the containers from their checkpointed state.
func (s *Containers) Restore(saved []*checkpoint.APIContainer) {
	for _, k := range saved {
		c := &container{launch: k.Launch, path: k.Launch.GetContainerId().Path(), done: make(chan struct{})}
		s.order++
		c.order = s.order
		if k.Exit != nil {
			c.phase, c.exit = ended, k.Exit
			close(c.done)
		}
		s.all[c.path] = c
	}
}

// Recover reattaches to the containers that were running under the previous daemon. It does not repeat an interrupted
// start, because the client got no response and can retry the call.
func (s *Containers) Recover(rebooted bool) {
	for _, c := range s.sorted() {
		switch {
		case s.orphaned(c):
			s.forget(c)
		case c.phase == ended:
		case rebooted:
			s.exited(c, isolate.Exit{Lost: true, Message: "The agent's machine was restarted"}, nil)
		default:
			s.reattach(c)
		}
	}
}

// reattach resumes watching a container that a previous agent started.
func (s *Containers) reattach(c *container) {
	c.phase = recovering
	s.publish(c) // calls are authorized against the published user
	nested := c.launch.GetContainerId().GetParent() != nil
	s.Supervisor.Reattach(c.supervised(), nested, func(status isolate.Status, measured bool, err error) {
		if errors.Is(err, isolate.ErrUnknownContainer) {
			s.exited(c, isolate.Exit{Lost: true, Message: "container no longer existed when the agent restarted"}, nil)
			return
		}
		s.attached(c, status, measured)
		if err != nil { // the container may still be running
			s.Log.Warn("failed to get container status", "container_id", c.id(), "err", err)
			wanted := func() bool { return c.phase == running }
			s.Supervisor.RetryReattach(c.supervised(), nested, wanted, func(status isolate.Status, measured bool) {
				c.status, c.measured = status, measured
				s.publish(c)
			})
		}
	})
}

// publish makes a running or recovering container visible to API readers, and hides any other container.
func (s *Containers) publish(c *container) {
	if c.phase != running && c.phase != recovering || s.all[c.path] != c {
		s.Published.RemoveContainer(c.path)
		return
	}
	s.Published.PutContainer(c.path, &state.Container{
		ID: c.launch.GetContainerId(), User: c.launch.GetCommand().GetUser(), DriverID: string(c.id()), PID: c.status.PID, Directory: c.launch.GetDirectory(),
		Resources: c.launch.GetResources(), Networks: c.status.Networks, Order: c.order,
	})
}
