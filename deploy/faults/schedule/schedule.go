package schedule

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// Kind is a type of fault.
type Kind string

// The fault kinds. All except Readdress and Upgrade have a start and an end.
const (
	Kill          Kind = "kill"      // kills the daemon, and restarts it when the fault ends
	KillAll       Kind = "kill-all"  // like Kill, for all daemons
	Freeze        Kind = "freeze"    // sends SIGSTOP to the daemon, and SIGCONT when the fault ends
	Partition     Kind = "cut"       // partitions the nodes from the others in both directions
	DropInbound   Kind = "deafen"    // drops packets from the others to the nodes
	DropOutbound  Kind = "mute"      // drops packets from the nodes to the others
	PartitionPair Kind = "part"      // partitions two nodes from each other only
	Blackout      Kind = "blackout"  // like Partition, but the node first loses power and boots again
	Readdress     Kind = "readdress" // changes the address of the last node's NAT router
	FillDisk      Kind = "fill"      // fills the node's disk
	Upgrade       Kind = "upgrade"   // restarts each node in turn with the other version
	Drift         Kind = "drift"     // changes a file, device, route, sysctl or rule on each machine
	Restore       Kind = "restore"   // destroys all machines; when the fault ends, restores a snapshot
)

// All lists every kind. Repeated kinds are chosen more often.
var All = []Kind{
	Kill, Kill, Kill, KillAll, Freeze, Freeze, Partition, Partition, Blackout,
	DropInbound, DropOutbound, PartitionPair, PartitionPair, Readdress, FillDisk, FillDisk, Upgrade, Restore, Drift,
}

// Event is a scheduled fault that lasts from At to At+For.
type Event struct {
	At, Duration time.Duration
	Kind         Kind
	Nodes        []int // sorted, zero-based node indexes
}

func (e Event) String() string {
	return fmt.Sprintf("%8s %-9s %v for %s", e.At.Round(time.Millisecond), e.Kind, e.Nodes,
		e.Duration.Round(time.Millisecond))
}

// End returns the time at which the fault ends.
func (e Event) End() time.Duration { return e.At + e.Duration }

// Config configures a schedule.
type Config struct {
	Nodes    int
	Duration time.Duration // all faults end within this time
	Kinds    []Kind        // kinds to choose from [All]
}

const (
	shortest, longest = time.Second, 14 * time.Second // range of fault durations
	apart             = 5 * time.Second               // mean interval between fault starts
	together          = 2                             // maximum number of concurrent faults
	stretch           = time.Minute                   // length of a period with faults
	// fault-free pause between periods, so that the workload makes progress
	rest     = 12 * time.Second
	turn     = 6 * time.Second // time per node in an upgrade
	restored = 5               // every fifth period has a snapshot restore as its only fault
	lost     = 3 * time.Second // time between destroying all machines and restoring the snapshot
)

// New generates a fault schedule. At any time, each node has at most one fault that affects its process, and the
// cluster has at most one network fault. Two such faults cannot overlap, because ending the first would also end the
// second. All other faults may overlap.
func New(seed uint64, cfg Config) []Event {
	if len(cfg.Kinds) == 0 {
		cfg.Kinds = All
	}
	d := &drawer{Config: cfg, random: rand.New(rand.NewPCG(seed, 1))}
	restores := slices.Contains(cfg.Kinds, Restore)
	d.Kinds = slices.DeleteFunc(slices.Clone(cfg.Kinds), func(k Kind) bool { return k == Restore })
	for at := d.pause(); at < cfg.Duration && len(d.Kinds) > 0; at += d.pause() {
		if into := at % (stretch + rest); into >= stretch {
			at += stretch + rest - into
		}
		e := d.draw(at)
		// A fault must end before the next pause and before the end of the schedule.
		limit := min(cfg.Duration, at-at%(stretch+rest)+stretch)
		if e.End() <= limit && d.fits(e) && !(restores && isRestored(at)) {
			d.events = append(d.events, e)
		}
	}
	if restores {
		d.restore()
	}
	slices.SortStableFunc(d.events, func(a, b Event) int { return cmp.Compare(a.At, b.At) })
	return d.events
}

// isRestored reports whether a time falls in a period that is reserved for restoring a snapshot.
func isRestored(at time.Duration) bool { return at/(stretch+rest)%restored == restored-1 }

// restore adds as many Restore faults as fit in the schedule. If Restore is the only configured kind, every period gets
// a Restore fault.
func (d *drawer) restore() {
	all := make([]int, d.Nodes)
	for i := range all {
		all[i] = i
	}
	for at := rest; at+stretch <= d.Duration; at += stretch + rest {
		if len(d.Kinds) > 0 && !isRestored(at) {
			continue
		}
		d.events = append(d.events, Event{At: at, Duration: lost, Kind: Restore, Nodes: all})
	}
}

type drawer struct {
	Config
	random *rand.Rand
	events []Event
}

func (d *drawer) pause() time.Duration {
	return time.Duration(min(d.random.ExpFloat64(), 4)*float64(apart)) + 100*time.Millisecond
}

func (d *drawer) draw(at time.Duration) Event {
	e := Event{At: at, Kind: d.Kinds[d.random.IntN(len(d.Kinds))]}
	e.Duration = shortest + time.Duration(d.random.Int64N(int64(longest-shortest)))
	nodes := d.random.Perm(d.Nodes)
	switch e.Kind {
	case Kill, FillDisk, Freeze:
		e.Nodes = nodes[:1+d.random.IntN(max(1, d.Nodes/2))]
	case KillAll, Drift:
		e.Nodes, e.Duration = nodes, e.Duration/4
	case Blackout:
		e.Nodes, e.Duration = nodes[:1], longest // long enough for the node to restart its instances
	case Partition, DropInbound, DropOutbound:
		e.Nodes = nodes[:1+d.random.IntN(max(1, d.Nodes/2))]
	case PartitionPair:
		e.Nodes = nodes[:min(2, d.Nodes)]
	case Readdress:
		e.Nodes, e.Duration = []int{d.Nodes - 1}, 0
	case Upgrade:
		e.Nodes, e.Duration = nodes, time.Duration(d.Nodes)*turn
	}
	slices.Sort(e.Nodes)
	return e
}

// process reports whether a fault affects daemon processes. The path method reports whether it affects the network.
func (k Kind) process() bool {
	return k == Kill || k == KillAll || k == Freeze || k == Upgrade || k == Blackout || k == Drift
}
func (k Kind) path() bool {
	return k == Partition || k == DropInbound || k == DropOutbound || k == PartitionPair || k == Blackout
}

func (d *drawer) fits(e Event) bool {
	n := 0
	for _, o := range d.events {
		if o.End() < e.At {
			continue
		}
		n++
		alike := e.Kind.process() && o.Kind.process() || e.Kind == FillDisk && o.Kind == FillDisk
		if alike && slices.ContainsFunc(e.Nodes, func(i int) bool { return slices.Contains(o.Nodes, i) }) || e.Kind.path() && o.Kind.path() {
			return false
		}
	}
	return n < together
}

// Step is one action in a fault schedule: starting a fault, ending a fault, or upgrading one node.
type Step struct {
	At        time.Duration
	Event     Event
	Node      int  // the node to upgrade
	EndsFault bool // this step ends the event; never set for instantaneous events and upgrades
}

// Steps returns the steps of the events in time order.
func Steps(events []Event) (steps []Step) {
	for _, e := range events {
		switch e.Kind {
		case Upgrade:
			for i, n := range e.Nodes {
				steps = append(steps, Step{At: e.At + time.Duration(i)*turn, Event: e, Node: n})
			}
		case Readdress:
			steps = append(steps, Step{At: e.At, Event: e})
		default:
			steps = append(steps, Step{At: e.At, Event: e}, Step{At: e.End(), Event: e, EndsFault: true})
		}
	}
	slices.SortStableFunc(steps, func(a, b Step) int { return cmp.Compare(a.At, b.At) })
	return steps
}

// Parse parses a comma-separated list of kinds, such as "kill,cut".
func Parse(text string) (kinds []Kind, err error) {
	for name := range strings.SplitSeq(text, ",") {
		if name == "" {
			continue
		}
		if !slices.Contains(All, Kind(name)) {
			return nil, fmt.Errorf("unknown fault kind %q", name)
		}
		kinds = append(kinds, Kind(name))
	}
	return kinds, nil
}
