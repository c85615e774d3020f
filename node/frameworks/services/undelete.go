package services

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/placement"
)

const undeletedKeys = "undeleted/" // followed by the instance ID

// CancelWipe stops destroying the volumes of a wiped instance. Volumes that still exist, or that come back from their
// node's trash, are then orphaned.
func (s *Scheduler) CancelWipe(now time.Time, id string) {
	if r := s.releases.byID[id]; r != nil {
		s.releases.canceled[id] = r.ExpectedGeneration()
		s.releases.finish(r)
		s.Tick(now)
	}
}

// RecordUndeleted stores where the undeleted volumes of a deleted service are. If the service is created while their
// agent is not registered, it then waits for them instead of starting empty.
func (s *Scheduler) RecordUndeleted(id string, machines []placement.Machine) {
	s.quotas.countOrphans(machines)
	service := placement.ServiceOf(id)
	if i := s.findUndeleted(service, machines)[id]; i != nil && s.App(service) == nil {
		s.releases.undeleted[id] = i
		s.write(undeletedKeys+id, i)
	}
}

func (rel *releases) loadUndeleted(id string, value []byte) error {
	i := &Instance{}
	if err := json.Unmarshal(value, i); err != nil {
		return err
	}
	rel.undeleted[id] = i
	return nil
}

func (rel *releases) dropUndeletedRecord(id string) {
	if rel.undeleted[id] != nil {
		delete(rel.undeleted, id)
		rel.write(undeletedKeys+id, nil)
	}
}

// findUndeleted returns a spare instance for each of a service's undeleted orphans on the machines, by instance ID.
func (s *Scheduler) findUndeleted(service string, machines []placement.Machine) map[string]*Instance {
	found := map[string]*Instance{}
	for _, m := range machines {
		for _, r := range m.Reservations() {
			// A volume of generation 0 may be an incomplete copy.
			if r.UndeletedIndex == nil || r.Generation == 0 || placement.ServiceOf(r.Instance) != service {
				continue
			}
			if v, err := s.findCopy(r.Instance, machines); err == nil && v.State == Orphaned {
				v.record.Index, v.record.Spare, found[r.Instance] = v.CopyOf, true, v.record
			}
		}
	}
	return found
}

// adoptUndeleted gives a new service the undeleted volumes of its predecessor, each at its old index. They are spare,
// so they are used before any volume is created. Volumes that do not fit the definition stay orphaned.
func (s *Scheduler) adoptUndeleted(sv *Service) {
	if sv.App == nil || !sv.App.IsResident() {
		return
	}
	machines := s.machines()
	found := s.findUndeleted(sv.id, machines)
	for id, i := range s.releases.undeleted {
		if i.Service != sv.id {
			continue
		}
		registered := slices.ContainsFunc(machines, func(m placement.Machine) bool { return m.Node().Agent == i.Agent })
		if _, err := s.findCopy(id, machines); !registered && errors.Is(err, ErrUnknown) {
			found[id] = i
		}
		s.releases.dropUndeletedRecord(id)
	}
	for _, i := range slices.SortedFunc(maps.Values(found), func(a, b *Instance) int {
		return cmp.Or(cmp.Compare(b.ExpectedGeneration(), a.ExpectedGeneration()), cmp.Compare(a.Task, b.Task))
	}) {
		if len(sv.placed.atIndex[i.Index]) == 0 && checkAttach(sv, i, true, 0) == nil {
			sv.index(i)
			s.storeInstance(i)
		}
	}
}
