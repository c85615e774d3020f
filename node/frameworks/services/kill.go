package services

import (
	"maps"
	"slices"
	"time"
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
		if killed = append(killed, *i); !i.Killed.IsZero() && !wipe || i.Spare && !wipe {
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
		if !i.Dormant {
			i.Restart = !shrink
			s.kill(now, i)
		}
		if sv := s.services[i.Service]; wipe {
			s.wipe(sv, i)
		} else if shrink {
			s.retire(now, sv, i)
		}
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
	if sv == nil || sv.App == nil || !now.Before(sv.Until) && sv.starts() == 0 {
		return false
	}
	sv.Delay, sv.Until = 0, time.Time{}
	s.storeService(sv)
	s.changed[id] = true
	s.Tick(now)
	return true
}
