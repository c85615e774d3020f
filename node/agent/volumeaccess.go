package agent

import (
	"context"
	"errors"
	"slices"
	"strings"

	"muster/node/agent/loop"
	"muster/node/agent/trash"
	"muster/node/agent/volume"
	"muster/node/agent/workload"
	"muster/offers/mesos"
)

// Volume returns a persistent volume, after verifying its directory. See volume.Store.Lookup.
func (a *Agent) Volume(role, id string) (volume.Volume, error) { return a.volumes.Lookup(role, id) }

// DeletedVolumes returns the entries of the trash. On error, it returns those that it could read.
func (a *Agent) DeletedVolumes() ([]trash.Entry, error) {
	return a.volumes.Trash.List(a.volumes.TrashDirs()...)
}

// ApplyVolumeQuota puts a new volume under its quota. That is possible only while the volume is empty.
func (a *Agent) ApplyVolumeQuota(v volume.Volume) {
	if !v.IsGroupCopy() {
		a.applyVolumeQuotas([]volume.Volume{v})
	}
}

// SetVolumeLineage calls volume.Store.SetLineage.
func (a *Agent) SetVolumeLineage(v volume.Volume, lineage string) error {
	return a.volumes.SetLineage(v, lineage)
}

// AdvanceVolume calls volume.Store.AdvanceGeneration.
func (a *Agent) AdvanceVolume(v volume.Volume, to uint64) error {
	return a.volumes.AdvanceGeneration(v, to)
}

// OnDetachCopy sets volume.Store.DetachCopy. Call it before Run.
func (a *Agent) OnDetachCopy(detach func(v volume.Volume, destroy bool) (release func())) {
	a.volumes.DetachCopy = detach
}

var errOtherLeader = errors.New("the node is not registered with this leader")

// VolumeUsers returns the containers that have any of the given volumes, sorted by ID. It includes tasks that wait for
// their start or for an offline restart. It fails unless the agent is registered with the leader of the given term,
// which guarantees that no launch by an earlier leader can still arrive.
func (a *Agent) VolumeUsers(ctx context.Context, term uint64, volumes []volume.Volume) ([]volume.User, error) {
	return loop.Query(ctx, a.loop, func(answer func([]volume.User, error)) {
		if !a.link.Registered || a.term.Load() != term {
			answer(nil, errOtherLeader)
		} else {
			answer(a.volumeUsers(volumes), nil)
		}
	})
}

func (a *Agent) volumeUsers(volumes []volume.Volume) (users []volume.User) {
	for _, v := range volumes { // a container is listed once for each of its group volumes
		if v.Installed != (volume.Location{}) {
			users = append(users, a.locationUsers(v.Installed)...)
		}
	}
	includes := func(resources []*mesos.Resource) bool {
		return slices.ContainsFunc(resources, func(r *mesos.Resource) bool {
			return r.GetDisk().GetPersistence() != nil &&
				slices.ContainsFunc(volumes, func(v volume.Volume) bool { return v.Key == volume.FromResource(a.cfg.Dir, r).Key })
		})
	}
	add := func(path string, running bool, pid int) {
		u := volume.User{Container: path}
		if u.Outermost, _, _ = strings.Cut(path, "."); running {
			u.PID = pid
		}
		users = append(users, u)
	}
	for _, e := range a.work.Executors() {
		has := includes(e.Info().GetResources())
		for _, t := range e.Tasks { // the processes of a custom executor can outlive its tasks
			has = has || includes(t.Info().GetResources())
		}
		if isKubernetesNode(e) {
			users = append(users, claimUsers(e, volumes, has)...)
			continue
		}
		// A pod's own container runs no command. It stays until the exits of its tasks have been checkpointed.
		idlePod := a.skipsCheckpoints() && e.AgentManaged() && !e.HasActiveTasks()
		if has && !e.IsCommandTask() && !e.Exited() && !idlePod {
			add(string(e.ContainerID()), e.Running(), e.Container.PID)
		}
	}
	for _, t := range a.work.Tasks {
		ownContainer := t.Executor == nil || t.Executor.AgentManaged() || t.Executor.Exited()
		if t.Phase != workload.Terminated && ownContainer && includes(t.Info().GetResources()) {
			add(t.ContainerPath(), t.Phase == workload.Running, t.Container.PID)
		}
	}
	slices.SortFunc(users, func(x, y volume.User) int { return strings.Compare(x.Container, y.Container) })
	return users
}
