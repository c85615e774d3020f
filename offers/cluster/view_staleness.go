package cluster

import "time"

// staleness is how far the view is behind what is true of an agent or a framework.
type staleness uint8

const (
	StaleUsage staleness = 1 << iota // its resources have changed
	staleFact                        // anything else has
)

// dirty is what the view has to be told of at the end of a Step. Changes of
// resources alone wait for the next Tick, so that a burst of inputs is told once.
// What is in a list and no longer stale has been told, or is gone.
type dirty struct {
	Frameworks, Used []*Framework
	Agents, UsedOn   []*Agent
	Waiting          int       // agents and frameworks whose resources have changed
	Flush            bool      // this Step is a Tick
	Idle             bool      // no input came since the last Tick
	Summed           time.Time // when frameworks were last told of their resources

	Maintenance       bool      // the schedule
	MaintenanceStatus bool      // who is on its machines, or what was answered to it: all of it is told at once
	Planned           time.Time // when it was last told for that
}

func (d *dirty) Framework(f *Framework) {
	if f.Stale&staleFact == 0 {
		f.Stale |= staleFact
		d.Frameworks = append(d.Frameworks, f)
	}
}

func (d *dirty) Agent(a *Agent) {
	if a.Stale&staleFact == 0 {
		a.Stale |= staleFact
		d.Agents = append(d.Agents, a)
	}
}

// Usage notes that a framework, which may be nil, uses more or less of an agent.
func (d *dirty) Usage(f *Framework, a *Agent) {
	if f != nil && f.Stale&StaleUsage == 0 {
		f.Stale |= StaleUsage
		d.Used = append(d.Used, f)
		d.Waiting++
	}
	if a.Stale&StaleUsage == 0 {
		a.Stale |= StaleUsage
		d.UsedOn = append(d.UsedOn, a)
		d.Waiting++
	}
}

func (d *dirty) forgetFramework(f *Framework) { d.Told(&f.Stale) }

func (d *dirty) ForgetAgent(a *Agent) { d.Told(&a.Stale) }

func (d *dirty) Told(s *staleness) {
	if *s&StaleUsage != 0 {
		d.Waiting--
	}
	*s = 0
}

// FewFrameworks is how many are told of their resources at any Tick.
const FewFrameworks = 32

// Worthwhile reports whether frameworks are told of their resources now. Agents that
// come back in thousands change those of all frameworks between two Ticks: then they are
// told once a second, or as soon as there is nothing else to do. At each Tick it was a tenth of all
// memory that a failover took.
func (d *dirty) Worthwhile(now time.Time) bool {
	return d.Idle || len(d.Used) <= FewFrameworks || now.Sub(d.Summed) >= time.Second
}

// Resources reports whether changes wait for a Tick.
func (d *dirty) Resources() bool { return d.Waiting > 0 || d.MaintenanceStatus }
