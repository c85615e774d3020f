package services

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/app"
)

// Kill ends instances by the IDs of their tasks or their own. Others take their places, unless the services
// shrink by as many: that is a deployment. With wipe their volumes go with them. What is not there is passed over.
func (s *Scheduler) Kill(now time.Time, ids []string, shrink, wipe, force bool) (killed []Instance, d *Deployment, err error) {
	chosen, named := []*Instance{}, map[string]*Instance{}
	for _, id := range ids {
		if i := s.instance(id); i != nil {
			named[i.Task] = i
		}
	}
	c := Change{}
	for _, task := range slices.Sorted(maps.Keys(named)) {
		i := named[task]
		if killed = append(killed, *i); !i.Killed.IsZero() {
			continue
		}
		chosen = append(chosen, i)
		if a := s.services[i.Service].App; shrink && a != nil {
			if c[i.Service] != nil {
				a = c[i.Service]
			}
			less := *a
			less.Instances = max(less.Instances-1, 0)
			c[i.Service] = &less
		}
	}
	if len(c) > 0 {
		if err := s.mayChange(c, force); err != nil {
			return nil, nil, err
		}
	}
	for _, i := range chosen {
		i.Wipe = wipe && len(i.Volumes) > 0
		s.end(now, i)
		s.changed[i.Service] = true
	}
	if len(c) > 0 {
		d, err = s.Apply(now, c, force)
	}
	s.Tick(now)
	return killed, d, err
}

// Undelay has a service start instances at once, whatever has failed before. It says whether it was to wait.
func (s *Scheduler) Undelay(now time.Time, id string) bool {
	sv := s.services[id]
	if sv == nil || sv.App == nil || !now.Before(sv.Until) && sv.starts == 0 {
		return false
	}
	sv.Delay, sv.Until = 0, time.Time{}
	s.storeService(sv)
	s.changed[id] = true
	s.Tick(now)
	return true
}

// choose picks those that are missed least: what is not ready, then by the service's kill selection.
func (sv *Service) choose(from []*Instance, n int) []*Instance {
	if n <= 0 {
		return nil
	}
	rank := func(i *Instance) int {
		switch {
		case !i.Unreachable.IsZero():
			return 0
		case !i.runs():
			return 1
		case !i.ready(sv.Active):
			return 2
		}
		return 3
	}
	slices.SortFunc(from, func(a, b *Instance) int {
		age := b.Staged.Compare(a.Staged)
		if sv.Active.KillSelection == app.OldestFirst {
			age = -age
		}
		return cmp.Or(cmp.Compare(rank(a), rank(b)), age, cmp.Compare(a.Task, b.Task))
	})
	return from[:min(n, len(from))]
}
