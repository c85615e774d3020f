package recovery

import (
	"slices"
	"time"

	"muster/node/frameworks/kubernetes/clusters"
	"muster/node/frameworks/services"
	"muster/node/storage"
	"muster/offers/registry"
)

// HeldCSIDeletion is the kind of a held operation whose target is the name of a CSI volume.
const HeldCSIDeletion = "csi"

// holdOperations changes a recovered state so that its moves, restores and deletions wait for a confirmation.
func holdOperations(state *registry.State, now time.Time) error {
	kubernetesWrites, held, err := clusters.HoldDeletions(state)
	if err != nil {
		return err
	}
	csiWrites, volumes, err := storage.HoldDeletions(state)
	if err != nil {
		return err
	}
	for _, name := range volumes {
		what := "delete the CSI volume " + name
		held = append(held, services.HeldOperation{Kind: HeldCSIDeletion, Target: name, What: what})
	}
	serviceWrites, err := services.Recover(now, state, held)
	if err != nil {
		return err
	}
	return state.Apply(&registry.Op{Op: &registry.Op_UpdateEntries{UpdateEntries: &registry.UpdateEntries{
		Entries: slices.Concat(kubernetesWrites, csiWrites, serviceWrites),
	}}})
}
