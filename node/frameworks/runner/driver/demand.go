package driver

import (
	"maps"
	"slices"
)

// A Want stands for the offers of one agent, or of all if Agent is empty.
type Want struct{ Role, Agent string }

// Demand counts the services and releases that need each kind of offer.
type Demand struct {
	driver *Driver
	roles  map[string]int
	agents map[Want]int
}

// Add changes the count of a Want by n.
func (d *Demand) Add(w Want, n int) {
	if w.Agent == "" {
		addCount(d.roles, w.Role, n)
		return
	}
	addCount(d.agents, w, n)
	d.driver.WantAgent(w.Role, w.Agent, d.agents[w] > 0)
	if n > 0 {
		d.driver.ReviveAgent(w.Role, w.Agent) // another service may have declined its offer
	}
}

// Replace exchanges the wants of one service.
func (d *Demand) Replace(before, after map[Want]bool) {
	for w := range after {
		if !before[w] {
			d.Add(w, 1)
		}
	}
	for w := range before {
		if !after[w] {
			d.Add(w, -1)
		}
	}
}

func addCount[K comparable](counts map[K]int, key K, n int) {
	counts[key] += n
	if counts[key] == 0 {
		delete(counts, key)
	}
}

// NewDemand returns a Demand that asks a Driver for the offers of single agents.
func NewDemand(d *Driver) *Demand { return &Demand{d, map[string]int{}, map[Want]int{}} }

// Roles returns the roles that need the offers of all agents.
func (d *Demand) Roles() []string { return slices.Collect(maps.Keys(d.roles)) }
