package inventory

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"muster/isolate"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// Leftover holds the resources of a container that cannot be destroyed. These resources are neither offered nor given
// to tasks.
type Leftover struct {
	Has resource.Set // resources, including their reservations
	Why string
}

// Retain returns the resources to withhold for a container that could not be destroyed because of err. If the container
// has exited and only the cleanup failed, only its ports are withheld. known is true if exactly these resources are
// already withheld.
func (i *Inventory) Retain(id isolate.ID, resources []*mesos.Resource, err error) (left Leftover, known bool) {
	before, again := i.leftovers[id]
	has := before.Has
	if !again {
		all, ferr := resource.FromProto(resources)
		if ferr != nil {
			return before, true // cannot happen: the resources were validated at launch
		}
		has = exclusive(all)
	}
	if errors.Is(err, isolate.ErrCleanup) {
		has = has.Named("ports")
	}
	return Leftover{has, err.Error()}, has.Equal(before.Has)
}

// SetLeftover replaces the resources that are withheld for a container. An empty Leftover releases them.
func (i *Inventory) SetLeftover(id isolate.ID, left Leftover) {
	i.used = i.used.Sub(i.leftovers[id].Has.StripReservations()).Add(left.Has.StripReservations())
	if i.leftovers[id] = left; left.Has.Empty() {
		delete(i.leftovers, id)
	}
}

// Leftovers returns the IDs of the containers for which resources are withheld.
func (i *Inventory) Leftovers() []isolate.ID { return slices.Sorted(maps.Keys(i.leftovers)) }

// Offerable returns the resources that the agent can offer: its checkpointed resources, minus those held by containers
// that cannot be destroyed.
func (i *Inventory) Offerable() resource.Set {
	total := i.Settled
	for _, left := range i.leftovers {
		total = total.Sub(left.Has)
	}
	return total
}

// Withheld returns one message for each container that cannot be destroyed. The message lists the container's resources
// and gives the reason.
func (i *Inventory) Withheld() []string {
	var texts []string
	for _, id := range i.Leftovers() {
		texts = append(texts, fmt.Sprintf("container %s still has %v: %s", id, i.leftovers[id].Has, i.leftovers[id].Why))
	}
	return texts
}
