package services

import (
	"reflect"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
)

// A resident instance has persistent volumes: what it needs is reserved on its agent, under its name. When its task
// ends it lies dormant, and starts again there and nowhere else, with its data.

// CheckResident says what may not change of a service while it has volumes.
func checkResident(before, next *app.App) error {
	if before == nil || next == nil || !before.Resident() {
		return nil
	}
	var errs app.Errors
	for path, same := range map[string]bool{
		"/cpus": before.CPUs == next.CPUs, "/mem": before.Mem == next.Mem, "/disk": before.Disk == next.Disk, "/gpus": before.GPUs == next.GPUs,
		"/container/volumes": reflect.DeepEqual(placement.DeclaredVolumes(before), placement.DeclaredVolumes(next)),
	} {
		if !same {
			errs = append(errs, app.FieldError{Path: path, Errors: []string{"cannot be changed while the service has persistent volumes: they are reserved together"}})
		}
	}
	if len(errs) == 0 {
		return nil
	}
	slices.SortFunc(errs, func(a, b app.FieldError) int { return strings.Compare(a.Path, b.Path) })
	return errs
}

// dormant are a service's instances that lie so, by the time they were started first.
func (sv *Service) dormant() (out []*Instance) {
	for _, i := range sv.Instances {
		if i.Dormant {
			out = append(out, i)
		}
	}
	slices.SortFunc(out, func(a, b *Instance) int { return strings.Compare(a.Task, b.Task) })
	return out
}

// sleep keeps an ended instance with its data, or gives both up where the service is gone.
func (s *Scheduler) sleep(sv *Service, i *Instance) {
	if i.Wipe || sv.App == nil {
		s.release(sv, i)
		return
	}
	i.Dormant, i.Killed, i.Unreachable, i.Healthy = true, time.Time{}, time.Time{}, nil
	s.storeInstance(i)
	s.changed[sv.id] = true
}

// release gives up an instance's volumes and reservations, when they are offered next.
func (s *Scheduler) release(sv *Service, i *Instance) {
	s.delist(sv, i)
	i.Dormant, i.Wipe = true, true
	s.releasing[i.ID()] = i
	s.storeInstance(i)
	s.changed[sv.id] = true
	s.driver.Revive()
}

// free releases the reservations of wiped instances. An instance is deleted when its agent is offered without them.
func (s *Scheduler) free(b *placement.Batch) {
	for _, o := range b.Offers() {
		for id, i := range s.releasing {
			if i.Agent == o.Node.Agent && !o.Release(id) {
				delete(s.releasing, id)
				s.write(instanceKey(i.Task), nil)
			}
		}
	}
}
