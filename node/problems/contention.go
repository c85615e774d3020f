package problems

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"muster/offers/lib/shorten"
	"muster/telemetry/workload"
)

// Contention is a service's lack of CPU time on one node. Behind is a service's ID, "job ID", "framework NAME", or ""
// for the processes outside tasks.
type Contention struct {
	Service, Peer string
	workload.Contention
}

// checkContention reports the worst node of each service. A node's last report can outlive a removed service.
func (f *findings) checkContention(s *Snapshot) {
	if len(s.Contention) == 0 {
		return
	}
	names, byService := map[string]string{}, map[string][]Contention{}
	for _, n := range s.Nodes {
		if !n.Down() {
			names[n.Peer] = n.Name
		}
	}
	running := make(map[string]bool, len(s.Services))
	for _, service := range s.Services {
		running[service.ID] = service.Condition != "stopped"
	}
	for _, c := range s.Contention {
		if names[c.Peer] != "" && (running[c.Service] || s.Unchecked["services"] != "") {
			byService[c.Service] = append(byService[c.Service], c)
		}
	}
	for id, all := range byService {
		c := slices.MaxFunc(all, func(a, b Contention) int {
			return cmp.Or(cmp.Compare(a.Share, b.Share), cmp.Compare(a.Peer, b.Peer))
		})
		where := fmt.Sprintf("%.0f%% of the time on %s", 100*min(max(c.Share, 0), 1), names[c.Peer])
		if len(all) > 1 {
			where += fmt.Sprintf(" (the worst of %d nodes)", len(all))
		}
		if c.Throttled {
			f.addf(ServiceThrottled, id, "%s was held back by its CPU limit %s", id, where)
			continue
		}
		extent := "mostly"
		if c.BehindShare < 0.5 {
			extent = "partly"
		}
		p := f.addf(ServiceStarved, id, "%s waited %s, %s behind ", id, where, extent)
		if c.Behind == id {
			p.Cause += "its other instances"
		} else {
			p.neighbor = shorten.Text(c.Behind, maxName)
			p.Cause += cmp.Or(p.neighbor, "processes outside the node's tasks")
		}
	}
}

// hideNeighbor removes from a problem the name of a workload that the reader may not see.
func (f Filter) hideNeighbor(p Problem) Problem {
	neighbor := Subject{Type: "service", Name: p.neighbor}
	if kind, name, found := strings.Cut(p.neighbor, " "); found {
		neighbor = Subject{Type: kind, Name: name}
	}
	if p.neighbor != "" && !f.allows(Problem{Subject: neighbor, owner: ownerOfSubject(neighbor.Type, neighbor.Name)}) {
		p.Cause = strings.TrimSuffix(p.Cause, p.neighbor) + "another team's workload"
	}
	return p
}
