package clusters

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"muster/node/frameworks/kubernetes"
	"muster/node/frameworks/kubernetes/spec"
	"muster/node/frameworks/recovery"
	"muster/offers/registry"
)

// HeldDeletion is the kind of a held operation whose target is "CLUSTER" or "CLUSTER/VOLUME".
const HeldDeletion = "kubernetes"

// HoldDeletions returns the deletions of clusters and volumes in a recovered state, and the writes that stop them. A
// cluster may have been created again under the same name.
func HoldDeletions(state *registry.State) (writes []*registry.Entry, held []recovery.HeldOperation, err error) {
	definitions := state.Entries(Store)
	for _, name := range slices.Sorted(maps.Keys(definitions)) {
		store := Store + "/" + name
		volumeWrites, volumes := kubernetes.HoldDeletions(store, state.Entries(store))
		writes = append(writes, volumeWrites...)
		for _, v := range volumes {
			what := fmt.Sprintf("delete the volume %s of the Kubernetes cluster %s", v, name)
			held = append(held, recovery.HeldOperation{Kind: HeldDeletion, Target: name + "/" + v, What: what})
		}
		var def spec.Cluster
		if json.Unmarshal(definitions[name], &def) != nil || !def.Deleting { // the leader logs an unreadable definition
			continue
		}
		def.Deleting = false
		value, err := json.Marshal(def)
		if err != nil {
			return nil, nil, err
		}
		writes = append(writes, &registry.Entry{Store: new(Store), Key: &name, Value: value})
		what := "delete the Kubernetes cluster " + name + " and its volumes"
		held = append(held, recovery.HeldOperation{Kind: HeldDeletion, Target: name, What: what})
	}
	return writes, held, nil
}

// ResumeDeletion deletes the target of an operation that HoldDeletions has returned.
func (s *Supervisor) ResumeDeletion(ctx context.Context, target string) error {
	name, volume, isVolume := strings.Cut(target, "/")
	c, err := s.find(name)
	if err != nil {
		return err
	}
	if isVolume {
		return c.controller.DeleteVolume(ctx, volume)
	}
	_, err = s.update(name, func(_ context.Context, def *spec.Cluster) error {
		def.Deleting = true
		return nil
	})
	return err
}
