package marathon

import (
	"maps"
	"net/http"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/volumes/wire"
)

// This file keeps a user in a group from the volumes of services and jobs that have more rights.

// jobWorkloads returns the jobs if the cluster has tenants. It must not run on the scheduler's goroutine.
func (a *API) jobWorkloads(r *http.Request) (placement.Workloads, error) {
	hasTenants := a.grant(r).Group != "" || a.info.HasTenants != nil && a.info.HasTenants()
	if !hasTenants || a.info.Jobs == nil {
		return nil, nil
	}
	return a.info.Jobs(r.Context())
}

// confineMounts rejects an update that mounts a protected volume, or ends its protection.
func (a *API) confineMounts(r *http.Request, s *services.Scheduler, u services.Update, jobs placement.Workloads) error {
	group := a.grant(r).Group
	if group == "" {
		return checkVolumeSharing(s, u, jobs)
	}
	all := s.WorkloadsAround(u.Services).With(jobs)
	for _, id := range slices.Sorted(maps.Keys(u.Services)) {
		old, next := s.App(id), u.Services[id]
		if old != nil && next != nil && old.WithCount(next.Instances).Equal(next) {
			continue
		}
		if err := s.Policy().CheckVolumeChange(group, id, old, next, all); err != nil {
			return refuse(http.StatusForbidden, "%s: %v", id, err)
		}
	}
	return nil
}

// checkVolumeSharing is confineMounts for a caller without a group.
func checkVolumeSharing(s *services.Scheduler, u services.Update, jobs placement.Workloads) error {
	if len(s.Policy().Directory().Tenants) == 0 {
		return nil
	}
	next := placement.Workloads{}
	for id, definition := range u.Services {
		next[id] = append(next[id], definition)
	}
	if err := s.Policy().CheckVolumeSharing(next, s.WorkloadsAround(u.Services), jobs); err != nil {
		return refuse(http.StatusUnprocessableEntity, "%v", err)
	}
	return nil
}

// confineVolumes rejects access to the persistent volumes of a service that exceeds the policy.
func (a *API) confineVolumes(r *http.Request, s *services.Scheduler, id string) error {
	group := a.grant(r).Group
	if group == "" {
		return nil
	}
	if owner, name := s.Storage().GroupVolumeOf(id); name != "" {
		if err := s.Policy().CheckGroupVolume(group, owner, name, s.Workloads().With(s.Storage().JobVolumeUsers())); err != nil {
			return refuse(http.StatusForbidden, "%v", err)
		}
	}
	for _, definition := range s.DefinitionsInUse(id) {
		if err := s.Policy().CheckTasksConfined(group, id, definition); err != nil {
			return refuse(http.StatusForbidden, "%s exceeds the group's policy, so ask an admin: %v", id, err)
		}
	}
	return nil
}

// confineWipe is confineVolumes for a request that kills instances.
func (a *API) confineWipe(r *http.Request, s *services.Scheduler, id string) error {
	if !flag(r, "wipe", false) {
		return nil
	}
	return a.confineVolumes(r, s, id)
}

// confineGroupVolume rejects access to a protected group volume.
func (a *API) confineGroupVolume(r *http.Request, v wire.GroupVolume) error {
	jobs, err := a.jobWorkloads(r)
	if err != nil || a.grant(r).Group == "" {
		return err
	}
	return a.do(r, func(s *services.Scheduler, _ time.Time) error {
		if err := s.Policy().CheckGroupVolume(a.grant(r).Group, v.Group, v.Name, s.Workloads().With(jobs)); err != nil {
			return refuse(http.StatusForbidden, "%v", err)
		}
		return nil
	})
}
