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

// retainResources withholds the resources of a container that cannot be destroyed, until it is destroyed. The record
// survives an agent restart. For a container that survived SIGKILL, the record is written and the leader is notified
// before the task's terminal update, so the resources are never offered in between.
func (a *Agent) retainResources(id isolate.ID, resources []*mesos.Resource, why error) {
	if left, known := a.inventory.Retain(id, resources, why); !known {
		a.setLeftover(id, left)
	}
}

// clearLeftover releases the withheld resources of a container that no longer exists.
func (a *Agent) clearLeftover(id isolate.ID) {
	if slices.Contains(a.inventory.Leftovers(), id) {
		a.setLeftover(id, inventory.Leftover{})
	}
}

func (a *Agent) setLeftover(id isolate.ID, left inventory.Leftover) {
	a.inventory.SetLeftover(id, left)
	a.persistLeftover(id, left)
	a.reportCapacityChange()
	a.operations.Next()
	a.admitWaiting()
}

// offerable returns the agent's resources minus those withheld for leftover containers. A retired agent offers none.
func (a *Agent) offerable() resource.Set {
	if a.cfg.Retired {
		return resource.Set{}
	}
	return a.inventory.Offerable()
}

// withheld returns the reasons why the agent offers less than its total resources.
func (a *Agent) withheld() []string {
	texts := a.inventory.Withheld()
	switch {
	case a.diskFull || isNoSpace(a.journalErr):
		texts = append(texts, fmt.Sprintf("the disk of %s is full, and no task can start", a.cfg.Dir))
	case a.journalErr != nil:
		texts = append(texts, fmt.Sprintf("the disk of %s cannot be written to (%s), and no task can start", a.cfg.Dir, errnoText(a.journalErr)))
	}
	return texts
}

// reportCapacityChange registers the agent again, because the resources that it can offer have changed.
func (a *Agent) reportCapacityChange() {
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

// restoreLeftovers withholds the resources of containers that a previous agent failed to destroy. If that agent died
// before it checkpointed a task's termination, the task still claims the resources, and the record is dropped.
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
		a.inventory.SetLeftover(id, inventory.Leftover{Has: has, Why: cmp.Or(l.GetReason(), "it has not exited")})
	}
}

// clearVanished releases the withheld resources of all leftover containers that are not in exist.
func (a *Agent) clearVanished(exist []isolate.ID) {
	for _, id := range a.inventory.Leftovers() {
		if !slices.Contains(exist, id) {
			a.clearLeftover(id)
		}
	}
}
