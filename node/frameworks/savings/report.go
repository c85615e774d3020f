package savings

import (
	"cmp"
	"path"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/offers/acl"
	"muster/offers/tenant"
	"muster/telemetry/workload"
)

// Path is the route that returns a Report. It takes the parameter "minHistory".
const Path = "/muster/v1/savings"

// Report covers the retained history. A group's users get only their own workloads, and no Machines.
type Report struct {
	Workloads         []Row     `json:"workloads"`         // most waste first
	RevocableCPUHours float64   `json:"revocableCpuHours"` // includes deleted workloads and other frameworks
	Evictions         Evictions `json:"evictions"`         // likewise
	MinHistorySeconds float64   `json:"minHistorySeconds"`
	Machines          *Machines `json:"machines,omitempty"`

	// UsedByGroup is the mean usage of all instances in each group and its subgroups. It omits unmeasured workloads.
	UsedByGroup map[string]workload.Resources `json:"usedByGroup,omitempty"`
}

// Row describes one service or job. Resources are per instance, except for Waste.
type Row struct {
	ID        string             `json:"id"`
	Kind      string             `json:"kind"` // service, pod or job
	Revocable bool               `json:"revocable,omitempty"`
	Instances float64            `json:"instances"` // running now; for a job, the mean since its first recorded run
	Requested workload.Resources `json:"requested"`
	Used      workload.Resources `json:"used"`  // mean
	Waste     workload.Resources `json:"waste"` // what all instances reserve and neither use nor wait for
	Advice
	RevocableCPUHours float64   `json:"revocableCpuHours,omitempty"`
	Evictions         Evictions `json:"evictions,omitzero"`
}

// Cluster holds the facts for a Report. Its maps are keyed by workload ID.
type Cluster struct {
	Now         time.Time
	Definitions map[string]*definition.App
	Histories   map[string]workload.Summary
	Nodes       []Node
}

// Report returns the report for a user with the given grant.
func (c Cluster) Report(grant acl.Grant, minHistory MinHistory) Report {
	r := Report{Workloads: []Row{}, MinHistorySeconds: minHistory.Any.Seconds()}
	running, capacity := map[string]int{}, workload.Resources{CPUs: 1, Mem: 1} // never zero
	for _, n := range c.Nodes {
		capacity = plus(capacity, n.Capacity)
		for _, i := range n.Instances {
			running[i.Workload]++
		}
	}
	for id, s := range c.Histories {
		if Visible(grant, id) {
			r.RevocableCPUHours += s.RevocableCPUSeconds / 3600
			r.Evictions = r.Evictions.plus(s)
		}
	}
	for id := range c.Definitions {
		if Visible(grant, id) {
			r.Workloads = append(r.Workloads, c.row(id, running[id], minHistory))
		}
	}
	share := func(r Row) float64 { return r.Waste.CPUs/capacity.CPUs + r.Waste.Mem/capacity.Mem }
	slices.SortFunc(r.Workloads, func(a, b Row) int {
		return cmp.Or(cmp.Compare(share(b), share(a)), cmp.Compare(a.ID, b.ID))
	})
	r.UsedByGroup = c.usedByGroup(grant, r.Workloads)
	if grant.Group == "" {
		r.Machines = &Machines{Total: len(c.Nodes), Spare: c.spareNodes(nil), SpareIfResized: c.spareNodes(r.Workloads)}
	}
	return r
}

func (c Cluster) usedByGroup(grant acl.Grant, rows []Row) map[string]workload.Resources {
	sums := map[string]workload.Resources{}
	for _, r := range rows {
		if c.Histories[r.ID].Seconds == 0 {
			continue
		}
		id := r.ID
		if !IsService(id) {
			id = tenant.PathOfJob(id)
		}
		used := workload.Resources{CPUs: r.Instances * r.Used.CPUs, Mem: r.Instances * r.Used.Mem}
		for group := path.Dir(id); len(group) > 1 && grant.CoversGroup(group); group = path.Dir(group) {
			sums[group] = plus(sums[group], used)
		}
	}
	return sums
}

func (c Cluster) row(id string, running int, minHistory MinHistory) Row {
	def, s := c.Definitions[id], c.Histories[id]
	r := Row{
		ID: id, Kind: "service", Revocable: def.Revocable, Instances: float64(running),
		Requested: workload.Resources{CPUs: def.CPUs, Mem: def.Mem},
		Used:      workload.Resources{CPUs: s.MeanCPUs(), Mem: s.MeanMem()},
		Advice:    Advise(id, def, s, minHistory), RevocableCPUHours: s.RevocableCPUSeconds / 3600,
	}
	r.Evictions = r.Evictions.plus(s)
	if !IsService(id) {
		r.Kind, r.Instances = "job", s.Seconds/max(1, float64(c.Now.Unix()-s.From+1))
	} else if def.Pod != nil {
		r.Kind = "pod"
	}
	if s.Seconds > 0 && !r.Revocable {
		unused := minus(r.Requested, r.Used)
		if s.WaitedForCPUs() {
			unused.CPUs = 0
		}
		if s.RereadMem > 0 || s.ShortOfMem(def.Mem) {
			unused.Mem = 0
		}
		r.Waste = workload.Resources{CPUs: r.Instances * max(0, unused.CPUs), Mem: r.Instances * max(0, unused.Mem)}
	}
	return r
}

func plus(a, b workload.Resources) workload.Resources {
	return workload.Resources{CPUs: a.CPUs + b.CPUs, Mem: a.Mem + b.Mem}
}

func minus(a, b workload.Resources) workload.Resources {
	return workload.Resources{CPUs: a.CPUs - b.CPUs, Mem: a.Mem - b.Mem}
}
