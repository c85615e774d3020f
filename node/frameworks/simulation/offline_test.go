package simulation

import (
	"slices"
	"time"

	"muster/node/frameworks/storage"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
)

// restartTime is how long an agent without a leader waits before it restarts a process.
const restartTime = 4 * time.Second

func (p *process) policy() tasklabel.OfflinePolicy {
	return must(tasklabel.OfflinePolicyOf(p.tasks[0].info))
}

// stop handles a process that stops without a kill request. A node that cannot reach the leader restarts it if its
// labels ask for that.
func (p *process) stop(state mesos.TaskState) {
	restart := p.policy().Restart
	if !p.node.partitioned || p.state != mesos.TaskState_TASK_RUNNING || restart == "" ||
		state == mesos.TaskState_TASK_FINISHED && restart != tasklabel.RestartAlways {
		p.exit(state)
		return
	}
	p.withheld = &state
	p.generation++
	p.then(restartTime, p.restart)
}

func (p *process) restart() {
	if p.node.broken || p.node.unmounted && len(p.mounts) > 0 {
		p.then(restartTime, p.restart)
		return
	}
	p.node.w.mountVolumes(p)
	p.withheld, p.healthy, p.checked, p.unreported = nil, nil, false, true
	p.restarts++
	p.behave()
}

// leaderFound reports what has happened to the node's processes since it lost the leader.
func (n *node) leaderFound() {
	for _, p := range n.processes {
		switch {
		case p.withheld != nil:
			p.exit(*p.withheld)
		case p.unreported && p.state == mesos.TaskState_TASK_RUNNING:
			p.enter(p.state)
		}
		p.unreported = false
	}
}

// stopOverdueLater kills the processes that have a time limit, unless the node connects to a leader in time.
func (n *node) stopOverdueLater() {
	connections := n.connections
	for _, p := range n.processes {
		if limit := p.policy().StopAfter; limit > 0 {
			n.w.after(limit, func() {
				if n.connections == connections {
					p.kill()
				}
			})
		}
	}
}

// checkRunsOnce checks that a starting process is the only one that uses its volumes, and the only one with its index.
// The second rule does not apply after a user has released or moved the volumes of either.
func (w *world) checkRunsOnce(p *process) {
	released := func(q *process) bool {
		return slices.ContainsFunc(volumeIDs(q.mounts), func(id string) bool {
			return w.claims[id].mayBeLost() || w.claims[id].movedAt != 0
		})
	}
	if len(p.mounts) == 0 {
		return
	}
	for _, other := range w.processesOf(p.owner) {
		if other == p || !other.started || len(other.mounts) == 0 {
			continue
		}
		shared := other.node == p.node && slices.Contains(volumeIDs(other.mounts), volumeID(p.mounts[0]))
		if shared || other.index() == p.index() && !released(p) && !released(other) {
			w.fail("volume-twice", "%s starts while %s is running", p.id, other.id)
		}
	}
}

// expect checks a count in a handwritten scenario.
func (w *world) expect(s step) {
	owner, got := s.args[0], 0
	switch s.args[1] {
	case "launches":
		got = len(w.byOwner[owner])
	case "launch-times":
		sameTime := func(a, b *attempt) bool { return a.time.Equal(b.time) }
		got = len(slices.CompactFunc(slices.Clone(w.byOwner[owner]), sameTime))
	case "processes":
		got = len(w.processesOf(owner))
	case "most-on-a-node":
		onNode := map[*node]int{}
		for _, p := range w.processesOf(owner) {
			onNode[p.node]++
			got = max(got, onNode[p.node])
		}
	case "deployments":
		got = len(w.scheduler().Deployments())
	case "moved":
		for _, m := range w.scheduler().Storage().Moves() {
			if m.Service == owner && m.Phase == storage.Switched {
				got++
			}
		}
	case "differences": // the owner is their kind
		for _, d := range w.scheduler().Differences(w.machines()) {
			if w.logf("%+v", d); d.Kind == owner {
				got++
			}
		}
	case "release": // the project's current one
		got = w.project.status.Current
	case "ready":
		status, _, _ := w.scheduler().Service(w.now, owner)
		got = status.Ready
	case "restarts":
		status, _, _ := w.scheduler().Service(w.now, owner)
		for _, i := range status.Instances {
			got += i.OfflineRestarts()
		}
	default:
		w.fail("expect", "unknown count %q", s.args[1])
	}
	if want := s.number(2); got != want {
		w.fail("expect", "%s has %d %s, want %d", owner, got, s.args[1], want)
	}
}
