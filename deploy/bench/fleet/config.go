package fleet

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Phase is one step of a scenario.
type Phase string

// Every scenario starts with Join. A phase that injects a fault first deploys the test service, unless it is already
// running.
const (
	Join     Phase = "join"      // create the cluster and join all nodes
	Idle     Phase = "idle"      // measure CPU usage and traffic
	Service  Phase = "service"   // run one sleeping task on every node
	IdleTask Phase = "idle-task" // like Idle, with the service running
	Leader   Phase = "leader"    // kill the leader
	Restart  Phase = "restart"   // kill all daemons and start them together
	Starve   Phase = "starve"    // take almost all CPU time from the daemons
	Dead     Phase = "dead"      // kill, freeze and unplug workers; must be the last phase
)

// Phases lists the phases that a scenario can request, in an order in which they can all run.
var Phases = []Phase{Idle, Service, IdleTask, Leader, Restart, Starve, Dead}

// Config describes a scenario. Defaults are in brackets.
type Config struct {
	Binary   string // absolute path of the daemon's binary
	Nomad    bool   // the binary is Nomad; only the phases Idle and Restart work, without tasks
	Nodes    int
	Phases   []Phase
	Args     []string      // extra arguments for each daemon
	Dir      string        // directory to create for logs and data; kept after the run (default: a temporary directory)
	Window   time.Duration // length of an idle measurement [5m]
	Timeout  time.Duration // how long each phase waits for the cluster to converge [3m]
	Progress bool          // print progress to standard error
}

const (
	voters   = 3
	maxNodes = 1000 // a Linux bridge has at most 1,023 ports
)

func (c Config) withDefaults() Config {
	c.Window = cmp.Or(c.Window, 5*time.Minute)
	c.Timeout = cmp.Or(c.Timeout, 3*time.Minute)
	return c
}

func (c Config) validate() error {
	if c.Nodes <= voters || c.Nodes > maxNodes {
		return fmt.Errorf("nodes must be between %d and %d, got %d", voters+1, maxNodes, c.Nodes)
	}
	if c.Window < 0 || c.Timeout < 0 {
		return fmt.Errorf("window and timeout must be positive, got %v and %v", c.Window, c.Timeout)
	}
	for i, p := range c.Phases {
		switch {
		case !slices.Contains(Phases, p):
			return fmt.Errorf("unknown phase %q, want one of %v", p, Phases)
		case c.Nomad && p != Idle && p != Restart:
			return fmt.Errorf("phase %q is not supported for Nomad", p)
		case p == Idle && !c.Nomad && slices.ContainsFunc(c.Phases[:i], func(p Phase) bool { return p != Idle }):
			return fmt.Errorf("phase %q must come first, because the other phases start tasks; use %q", p, IdleTask)
		case p == Dead && i < len(c.Phases)-1:
			return fmt.Errorf("phase %q must come last, because its nodes do not return", p)
		case p == Dead && c.Nodes < voters+len(Faults):
			return fmt.Errorf("phase %q needs at least %d nodes, got %d", p, voters+len(Faults), c.Nodes)
		}
	}
	return nil
}
