package agent

import (
	"cmp"
	"fmt"
	"slices"

	"muster/isolate"
	"muster/node/agent/checkpoint"
	"muster/node/agent/inventory"
	"muster/node/agent/workload"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// retain keeps what a container has that cannot be destroyed until it is, also by a later
// agent: nobody else can have it, nor is offered it. Of one that was given up, that is written down, and the leader told, before its task
// is told to have ended.
func (a *Agent) retain(id isolate.ID, resources []*mesos.Resource, why error) {
	if left, known := a.inventory.Retain(id, resources, why); !known {
		a.setLeftover(id, left)
	}
}

// clearLeftover: nothing is left of a container.
func (a *Agent) clearLeftover(id isolate.ID) {
	if slices.Contains(a.inventory.Leftovers(), id) {
		a.setLeftover(id, inventory.Leftover{})
	}
}

func (a *Agent) setLeftover(id isolate.ID, left inventory.Leftover) {
	a.inventory.SetLeftover(id, left)
	a.persistLeftover(id, left)
	a.tellTotal()
	a.operations.Next()
	a.admitWaiting()
}

// offerable is what the agent has but for what is left with containers.
func (a *Agent) offerable() resource.Set {
	if a.cfg.Retired {
		return resource.Set{}
	}
	return a.inventory.Offerable()
}

// withheld says why the agent offers less than it has.
func (a *Agent) withheld() []string {
	texts := a.inventory.Withheld()
	switch {
	case a.full || lacksRoom(a.unwritable):
		texts = append(texts, fmt.Sprintf("the disk of %s is full, and no task can start", a.cfg.Dir))
	case a.unwritable != nil:
		texts = append(texts, fmt.Sprintf("the disk of %s cannot be written to (%s), and no task can start", a.cfg.Dir, brief(a.unwritable)))
	}
	return texts
}

// tellTotal registers anew: what can be offered has changed.
func (a *Agent) tellTotal() {
	a.counts.DiskUnusable.Store(a.diskUnusable())
	if a.link.Registered && !a.purging {
		a.register()
	} else {
		a.link.Stale = true
	}
	a.publishLink()
}

func (a *Agent) persistLeftover(id isolate.ID, left inventory.Leftover) {
	a.journal.Append(nil, &checkpoint.Record{Record: &checkpoint.Record_Lingering{Lingering: &checkpoint.Lingering{
		ContainerId: (*string)(&id), Resources: left.Has.Proto(), Reason: &left.Why,
	}}})
}

// restoreLeftovers counts what containers have that an earlier agent gave up. If it was
// killed before it could write down the end of their tasks, these have it still.
func (a *Agent) restoreLeftovers(all map[string]*checkpoint.Lingering) {
	live := make(map[isolate.ID]bool)
	for _, t := range a.work.Tasks {
		live[t.ContainerID()] = t.Phase != workload.Ended
	}
	for _, e := range a.work.Executors() {
		live[e.ContainerID()] = !e.Exited()
	}
	for text, l := range all {
		id := isolate.ID(text)
		has, err := resource.FromProto(l.GetResources())
		if err != nil || live[id] {
			a.persistLeftover(id, inventory.Leftover{})
			continue
		}
		a.inventory.SetLeftover(id, inventory.Leftover{Has: has, Why: cmp.Or(l.GetReason(), "it does not end")})
	}
}

// clearVanished lets go of what containers had that are not among those that exist.
func (a *Agent) clearVanished(exist []isolate.ID) {
	for _, id := range a.inventory.Leftovers() {
		if !slices.Contains(exist, id) {
			a.clearLeftover(id)
		}
	}
}
