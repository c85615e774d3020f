package cluster

import "time"

// staleness is a set of flags for the changes to an agent or framework that are not yet published to the view.
type staleness uint8

const (
	StaleUsage staleness = 1 << iota // the used or offered resources have changed
	staleFact                        // another field has changed
)

// dirty collects the changes to publish to the view at the end of a Step. Changes that only affect resources wait for
// the next Tick, so that a burst of inputs is published once. A list entry that is no longer stale has already been
// published or removed.
type dirty struct {
	Frameworks, Used []*Framework
	Agents, UsedOn   []*Agent
	Waiting          int       // number of agents and frameworks with unpublished resource changes
	Flush            bool      // the current Step is a Tick
	Idle             bool      // no input has arrived since the last Tick
	Summed           time.Time // when the frameworks' resource totals were last published

	Maintenance       bool      // the maintenance schedule has changed
	MaintenanceStatus bool      // the maintenance status has changed and must be republished
	Planned           time.Time // when the maintenance status was last published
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

// Usage records that the resources used or offered on an agent have changed. f is the affected framework, or nil.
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

func (d *dirty) removeFramework(f *Framework) { d.MarkPublished(&f.Stale) }

func (d *dirty) ForgetAgent(a *Agent) { d.MarkPublished(&a.Stale) }

func (d *dirty) MarkPublished(s *staleness) {
	if *s&StaleUsage != 0 {
		d.Waiting--
	}
	*s = 0
}

// FewFrameworks is the largest number of changed frameworks whose resource totals are published at every Tick.
const FewFrameworks = 32

// ShouldPublish reports whether to publish the frameworks' resource totals now. When thousands of agents re-register,
// the totals of all frameworks change between any two Ticks. They are then published once a second, or as soon as the
// leader is idle. Publishing at every Tick accounted for a tenth of the memory that a failover used.
func (d *dirty) ShouldPublish(now time.Time) bool {
	return d.Idle || len(d.Used) <= FewFrameworks || now.Sub(d.Summed) >= time.Second
}

// Resources reports whether any changes are waiting for the next Tick.
func (d *dirty) Resources() bool { return d.Waiting > 0 || d.MaintenanceStatus }
