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
	Resources resource.Set // resources, including their reservations
	Reason    string
}

// Retain returns the resources to withhold for a container that could not be destroyed because of err. If the container
// has exited and only the cleanup failed, only its ports are withheld. known is true if exactly these resources are
// already withheld.
func (i *Inventory) Retain(id isolate.ID, resources []*mesos.Resource, err error) (left Leftover, known bool) {
	before, again := i.leftovers[id]
	has := before.Resources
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
	return Leftover{has, err.Error()}, has.Equal(before.Resources)
}

// SetLeftover replaces the resources that are withheld for a container. An empty Leftover releases them.
func (i *Inventory) SetLeftover(id isolate.ID, left Leftover) {
	i.used = i.used.Sub(i.leftovers[id].Resources.StripReservations()).Add(left.Resources.StripReservations())
	if i.leftovers[id] = left; left.Resources.Empty() {
		delete(i.leftovers, id)
	}
}

// Leftovers returns the IDs of the containers for which resources are withheld.
func (i *Inventory) Leftovers() []isolate.ID { return slices.Sorted(maps.Keys(i.leftovers)) }

// Offerable returns the resources that the agent can offer: its checkpointed resources, minus those held by containers
// that cannot be destroyed.
func (i *Inventory) Offerable() resource.Set {
	total := i.Checkpointed
	for _, left := range i.leftovers {
		total = total.Sub(left.Resources)
	}
	return total
}

// LeftoverMessages returns one message for each container that cannot be destroyed. The message lists the container's
// resources and gives the reason.
func (i *Inventory) LeftoverMessages() []string {
	var texts []string
	for _, id := range i.Leftovers() {
		texts = append(texts, fmt.Sprintf("container %s still has %v: %s", id, i.leftovers[id].Resources,
			i.leftovers[id].Reason))
	}
	return texts
}
