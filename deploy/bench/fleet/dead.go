package fleet

import (
	"context"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"

	"muster/deploy/testbed"
)

// Fault is a way in which a worker fails.
type Fault string

// The faults that the Dead phase injects.
const (
	Killed    Fault = "killed"    // the daemon is killed, and the kernel closes its connections
	Frozen    Fault = "frozen"    // the daemon is suspended, but the kernel still acknowledges packets
	Unplugged Fault = "unplugged" // all packets to and from the worker are dropped
)

// Faults lists all faults.
var Faults = []Fault{Killed, Frozen, Unplugged}

// Stage is a step in the leader's reaction to a failed worker.
type Stage string

// The stages that the Dead phase measures.
const (
	NotAlive    Stage = "node not alive"   // /muster/v1/nodes no longer shows the node as alive
	Inactive    Stage = "agent inactive"   // the agent's resources are no longer offered
	Unreachable Stage = "task unreachable" // the worker's task is no longer TASK_RUNNING
)

var stages = []Stage{NotAlive, Inactive, Unreachable}

// DeadSeries returns the name of the series that holds the time, in seconds, from a fault until the leader reaches a
// stage.
func DeadSeries(f Fault, s Stage) string { return fmt.Sprintf("%s, seconds until %s", f, s) }

// victim is a worker that fails.
type victim struct {
	*node
	fault   Fault
	failed  time.Time
	reached map[Stage]time.Duration
}

// failWorkers injects each fault into up to three workers, and measures the time until the leader reacts. The faults
// are spread over one heartbeat interval, because the detection time depends on the time since the last heartbeat.
func (s *scenario) failWorkers(ctx context.Context, r *Result) error {
	const rounds, spacing = 3, 5 * time.Second
	st, err := s.await(ctx, time.Now(), s.complete)
	if err != nil {
		return err
	}
	var victims []*victim
	for workers := range slices.Chunk(s.workers(st), len(Faults)) {
		begin := time.Now()
		for i, n := range workers {
			v := &victim{node: n, fault: Faults[i], failed: time.Now(), reached: map[Stage]time.Duration{}}
			if err := v.inject(); err != nil {
				return fmt.Errorf("%s: %w", n.name, err)
			}
			victims = append(victims, v)
		}
		if len(victims) == rounds*len(Faults) {
			break
		}
		if err := s.poll(ctx, begin, func() (bool, string) {
			_, state := observe(ctx, st.leader, victims)
			return time.Since(begin) >= spacing, state
		}); err != nil {
			return err
		}
	}
	err = s.poll(ctx, time.Now(), func() (bool, string) { return observe(ctx, st.leader, victims) })
	for _, v := range victims {
		for _, stage := range stages {
			took, ok := v.reached[stage]
			if !ok {
				took = time.Since(v.failed)
			}
			r.add(DeadSeries(v.fault, stage), took.Seconds())
		}
	}
	return err
}

func (v *victim) inject() error {
	switch v.fault {
	case Killed:
		kill(v.node)
		return nil
	case Frozen:
		return v.daemon.Signal(syscall.SIGSTOP)
	default:
		port, err := netlink.LinkByName(v.host.Name)
		if err != nil {
			return err
		}
		return netlink.LinkSetNoMaster(port)
	}
}

// clusterState is the part of /master/state that shows failed workers.
type clusterState struct {
	Slaves     []agentState
	Frameworks []struct{ Tasks []taskState }
}

type agentState struct {
	ID, Hostname string
	Active       bool
}

type taskState struct {
	AgentID string `json:"slave_id"`
	State   string
}

// reached returns the stages that the leader has reached in its reaction to a failed node.
func (c clusterState) reached(m testbed.Members, name string) map[Stage]bool {
	var agent agentState // an unreachable agent is not listed, and neither are its tasks
	if i := slices.IndexFunc(c.Slaves, func(a agentState) bool { return a.Hostname == name }); i >= 0 {
		agent = c.Slaves[i]
	}
	running := false
	for _, f := range c.Frameworks {
		running = running || slices.Contains(f.Tasks, taskState{agent.ID, "TASK_RUNNING"})
	}
	alive := slices.ContainsFunc(m.Nodes, func(n testbed.Member) bool { return n.Name == name && n.Alive })
	return map[Stage]bool{NotAlive: !alive, Inactive: !agent.Active, Unreachable: !running}
}

// observe records how far the leader has got in reacting to the failed worker, and reports whether it has reached all
// stages.
func observe(ctx context.Context, leader *node, victims []*victim) (done bool, state string) {
	var m testbed.Members
	var c clusterState
	if err := leader.get(ctx, musterAPI+"/muster/v1/nodes", &m); err != nil {
		return false, err.Error()
	}
	if err := leader.get(ctx, musterAPI+"/master/state", &c); err != nil {
		return false, err.Error()
	}
	count := 0
	for _, v := range victims {
		for stage, reached := range c.reached(m, v.name) {
			if _, known := v.reached[stage]; reached && !known {
				v.reached[stage] = time.Since(v.failed)
			}
		}
		count += len(v.reached)
	}
	total := len(victims) * len(stages)
	return count == total, fmt.Sprintf("%d failed workers, %d of %d stages reached", len(victims), count, total)
}
