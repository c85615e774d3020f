package services

import (
	"slices"
	"time"

	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/recovery"
	"muster/offers/mesos"
)

func (rec *recoverer) indexSighting(f *recovery.Sighting) {
	all := rec.current.Sightings
	if all[f.Service] == nil {
		all[f.Service] = map[string]*recovery.Sighting{}
	}
	all[f.Service][f.ID()] = f
	if f.Verdict == recovery.Undecided && !f.Dormant {
		rec.track(f.Instance, f.LiveTasks())
	}
}

func (rec *recoverer) storeSighting(f *recovery.Sighting) {
	rec.indexSighting(f)
	rec.write(sightingKeys+f.ID(), f)
	rec.changed[f.Service] = true
	delete(rec.starting, f.Service)
}

// survey records a node's first inventory after a recovery. Later ones show only what this scheduler has done.
func (s *Scheduler) survey(now time.Time, inventory placement.Inventory) {
	r := s.recoverer.current
	if r.Surveyed[inventory.Peer] {
		return
	}
	s.recoverer.stopAwaiting(inventory.Peer)
	r.Surveyed[inventory.Peer] = true
	s.write(surveyKeys+inventory.Peer, recovery.Node{Reported: true})
	gone := s.agentTable.Gone()[inventory.Node.Agent]
	if !gone {
		s.recoverer.holdSuperseded(inventory)
	}
	for _, shared := range inventory.Instances {
		reported := *shared
		if gone { // the agent is about to kill its tasks, which have been replaced
			reported.Tasks, reported.Running, reported.Index = nil, false, instance.NoIndex
		}
		f := r.NewSighting(inventory, reported)
		if reported.Running && reported.Framework != r.Framework {
			f.Dormant = true
			if !slices.Contains(r.OtherFrameworks, reported.Framework) {
				r.OtherFrameworks = append(r.OtherFrameworks, reported.Framework)
				s.write(recoveryKey, r)
			}
		}
		if own := s.tasks[f.Task]; own != nil && len(reported.Tasks) > 0 {
			r.Running[own.Task] = true
			s.pollTasks(now, own) // the first reconciliation may have preceded its node
			s.recoverer.expectResult(own)
			if s.services[own.Service].ranOtherImage(own, reported.Images) {
				f.Images, f.CheckImages = reported.Images, true
			}
		} else if sv := s.services[f.Service]; len(reported.Images) > 0 || sv != nil && len(sv.pinsOf(sv.Active)) > 0 {
			f.Images, f.CheckImages = reported.Images, true
		}
		if f.Resident() || !f.Dormant && s.tasks[f.Task] == nil {
			s.recordSighting(now, f)
		} else if f.CheckImages && !f.Dormant {
			f.Verdict, f.Adopted = recovery.Decided, true
			s.recoverer.storeSighting(f)
		}
	}
}

// recordOtherWriters lets the catalog hold the volumes of the tasks that this scheduler cannot stop. Each leader finds
// them again, because a node registers before any task starts on it.
func (rec *recoverer) recordOtherWriters(inventory placement.Inventory) {
	r := rec.current
	if len(r.OtherFrameworks) == 0 || rec.agentTable.Gone()[inventory.Node.Agent] {
		return
	}

	before := len(r.OtherWriters)
	for _, i := range inventory.Instances {
		writes := len(i.Volumes) > 0 || len(i.WrittenGroupVolumes) > 0
		if i.Running && writes && slices.Contains(r.OtherFrameworks, i.Framework) {
			r.OtherWriters = append(r.OtherWriters, recovery.OtherWriter{
				Framework: i.Framework, Service: placement.ServiceOf(i.Instance), Agent: inventory.Node.Agent,
				Host: inventory.Node.Host, GroupVolumes: i.WrittenGroupVolumes,
			})
		}
	}
	if len(r.OtherWriters) > before {
		rec.reconsiderServices()
	}
}

// recordSighting stores a new sighting, and has the catalog correct the records that it disproves.
func (s *Scheduler) recordSighting(now time.Time, f *recovery.Sighting) {
	if !f.Resident() {
		s.recoverer.storeSighting(f)
	} else if stored := s.storage.ObserveSighting(f); !stored {
		return
	}
	s.pollTasks(now, f.Instance)
}

func (s *state) pollTasks(now time.Time, i *Instance) {
	for _, task := range i.LiveTasks() {
		if !i.Dormant {
			s.driver.TrackAndReconcile(now, task, i.Agent)
		}
	}
}

// handleSightedStatus applies a status to the task's sighting. It reports whether the task must be left running,
// because it may be current.
func (rec *recoverer) handleSightedStatus(status *mesos.TaskStatus) bool {
	task := status.GetTaskId().GetValue()
	f := rec.current.SightingOf(placement.InstanceOfTask(task))
	if f == nil || !slices.Contains(f.TaskIDs(), task) {
		return false
	}
	if !status.GetState().Terminal() {
		return f.Verdict == recovery.Undecided
	}
	if rec.instanceOfTask(task) == nil {
		rec.driver.Untrack(task)
	}
	if f.Verdict == recovery.Undecided && !f.Dormant {
		if at := slices.IndexFunc(f.Members, func(m Member) bool { return m.Task == task }); at >= 0 {
			f.Members[at].State = status.GetState().String()
		}
		f.Dormant = len(f.Members) == 0 || len(f.LiveTasks()) == 0
		if f.Vacant() {
			f.Verdict = recovery.Decided
		}
		rec.storeSighting(f)
	}
	return false
}
