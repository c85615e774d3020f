package recovery

import (
	"slices"
	"time"

	"muster/node/frameworks/jobs"
	"muster/node/frameworks/kubernetes/clusters"
	"muster/node/frameworks/projects"
	"muster/node/frameworks/recovery"
	"muster/node/frameworks/services"
	"muster/node/images"
	"muster/node/volumes/csi"
	"muster/offers/registry"
)

// holdOperations changes a recovered state so that its moves, restores, deletions and drains wait for the operator.
func holdOperations(state *registry.State, now time.Time, notices ...recovery.HeldOperation) error {
	kubernetesWrites, held, err := clusters.HoldDeletions(state)
	if err != nil {
		return err
	}
	csiWrites, volumes, err := csi.HoldDeletions(state)
	if err != nil {
		return err
	}
	for _, name := range volumes {
		what := "delete the CSI volume " + name
		held = append(held, recovery.HeldOperation{Kind: csi.HeldDeletion, Target: name, What: what})
	}
	machines, err := holdMaintenance(state, now)
	if err != nil {
		return err
	}
	drains, err := holdDrains(state)
	if err != nil {
		return err
	}
	imageWrite, err := images.Recover(now, state)
	if err != nil {
		return err
	}
	held = append(slices.Concat(notices, held, machines, drains), recovery.HeldOperation{Kind: recovery.LaterPushes})
	serviceWrites, err := services.Recover(now, state, held)
	if err != nil {
		return err
	}
	jobWrites, err := jobs.Recover(now, state)
	if err != nil {
		return err
	}
	writes := slices.Concat(kubernetesWrites, csiWrites, serviceWrites, jobWrites, projects.Recover(now, state))
	return state.Apply(registry.UpdateEntriesOp(append(writes, imageWrite)...))
}
