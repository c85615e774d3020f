package services

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/offers/mesos"
)

// Limits on how many refusals one batch of offers records: in total, and at least for each service.
const (
	maxRefusals           = 10_000
	minRefusalsPerService = 10
)

// place starts instances on offers, the longest-waiting service first, and declines the remaining offers.
func (s *Scheduler) place(now time.Time, offers []*mesos.Offer) {
	b := placement.NewBatch(now, offers, s.driver.Rand())
	for _, o := range b.Offers() {
		s.agents[o.Node.Agent] = o.Node
	}
	waiting := slices.SortedFunc(maps.Values(s.starting), func(a, b *Service) int {
		return cmp.Or(a.since.Compare(b.since), cmp.Compare(a.id, b.id))
	})
	for _, sv := range waiting {
		count := s.wake(now, sv, b)
		r := s.request(sv, max(minRefusalsPerService, maxRefusals/len(waiting)))
		for ; count > 0; count-- {
			o := b.Choose(r)
			if o == nil {
				break
			}
			launch := placement.NewInstance(sv.Active, placement.InstanceID(sv.id, s.driver.UUID()), 1)
			if b.Launch(r, o, launch) != nil {
				break
			}
			s.addInstance(now, sv, o, launch)
		}
		s.changed[sv.id] = true
	}
	s.free(b)
	s.driver.Call(b.Calls()...)
}

// request describes a service and its instances for placement.
func (s *Scheduler) request(sv *Service, maxRefusals int) *placement.Request {
	r := &placement.Request{App: sv.Active, Nodes: s.agents, Since: sv.since, Refusals: sv.refusals, MaxRefusals: maxRefusals}
	for _, i := range sv.Instances {
		switch {
		case !i.Killed.IsZero():
		case !i.Failing && i.Config == sv.Active.VersionInfo.LastConfigChange:
			r.Add(i.Agent, i.At)
		default:
			r.Add(i.Agent, nil)
		}
	}
	return r
}

// wake restarts dormant instances whose volumes are offered. It returns how many new instances may be created.
func (s *Scheduler) wake(now time.Time, sv *Service, b *placement.Batch) int {
	dormant := sv.dormant()
	left := len(dormant)
	for _, i := range dormant {
		refusal := placement.Refusal{Reason: placement.NoReservation, Text: "its volume is there, and is not offered"}
		if o := b.Holding(i.ID(), i.Agent); o != nil && sv.starts > 0 {
			id, incarnation := placement.SplitTaskID(i.Task)
			launch := placement.NewInstance(sv.Active, id, incarnation+1)
			launch.Ports, launch.Volumes = i.Ports, i.Volumes
			var err error
			if refusal, err = b.Relaunch(sv.Active, o, launch); err == nil && refusal.Reason == "" {
				s.forget(i)
				s.addInstance(now, sv, o, launch)
				left--
				continue
			}
		}
		refusal.Agent, refusal.Host, refusal.Time = i.Agent, i.Host, now
		sv.refusals[i.Agent] = refusal
	}
	return max(sv.starts-left, 0)
}

// addInstance records an instance that was planned on an offer.
func (s *Scheduler) addInstance(now time.Time, sv *Service, o *placement.Offer, launch *placement.Instance) {
	a, staging := sv.Active, mesos.TaskState_TASK_STAGING.String()
	i := &Instance{
		Service: sv.id, Task: launch.Task, Ports: launch.Ports, Volumes: launch.Volumes, State: staging, Staged: now,
		Agent: o.Node.Agent, Host: o.Node.Host, Region: o.Node.Region, Zone: o.Node.Zone, Role: o.Role,
		At: o.Node.Values(a.Constraints), Version: a.Version, Config: a.VersionInfo.LastConfigChange,
	}
	for n, task := range launch.Members {
		i.Members = append(i.Members, Member{Name: a.Pod.Containers[n].Name, Task: task, State: staging})
	}
	s.enlist(sv, i)
	s.storeInstance(i)
	sv.starts--
}
