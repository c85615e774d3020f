package agent

import (
	"fmt"
	"time"

	"muster/isolate"
	"muster/node/agent/workload"
)

// A task waits for the container whose network it joins, because after a reboot they start in any order.
const (
	networkOwnerTimeout = time.Minute
	networkOwnerPoll    = 200 * time.Millisecond
)

// awaitNetworkOwner starts t as soon as the service whose network it joins is running.
func (a *Agent) awaitNetworkOwner(t *workload.Task, deadline time.Time) {
	t.Cancel = func(error) {} // the next poll sees the kill
	a.loop.After(networkOwnerPoll, func() {
		switch name, owner := a.work.NetworkOwner(t); {
		case t.Phase != workload.Starting:
		case t.Kill != nil:
			a.neverStarted(t)
		case owner != nil:
			a.start(t)
		case time.Now().Before(deadline):
			a.awaitNetworkOwner(t, deadline)
		default:
			a.startDone(t, isolate.Status{}, false,
				fmt.Errorf("network_mode: the service %.64q has no running container that shares its network on this node", name))
		}
	})
}

// killInReplacedNetworks makes the scheduler replace the tasks whose network has lost its interface, because a process
// cannot be moved to the new one. changed is the task that has just started or terminated.
func (a *Agent) killInReplacedNetworks(changed *workload.Task) {
	for _, t := range a.work.InReplacedNetworks(changed) {
		a.kill(t, workload.Kill{Grace: a.gracePeriod(t, nil), NetworkReplaced: true})
	}
}
