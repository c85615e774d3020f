package services

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/volumes/backups"
	"muster/offers/imagepin"
	"muster/offers/mesos"
)

// A sighting is the stored record of an instance as its node has reported it after a recovery. An instance with volumes
// has none only if it was created after the recovery.
type sighting struct {
	*Instance         // Index is noIndex if it is unknown
	Peer      string  `json:"peer"`
	History   string  `json:"history,omitempty"` // the lineage's origin; "" on an agent of an earlier release
	Verdict   verdict `json:"verdict"`
	InUse     bool    `json:"inUse,omitempty"`   // a task was running, or a user has chosen these volumes
	Unused    bool    `json:"unused,omitempty"`  // no task has used the volumes, which may still be the only copy
	Adopted   bool    `json:"adopted,omitempty"` // it differs from the recovered state, and no user has dismissed that

	Displaced bool `json:"displaced,omitempty" since:"4"` // a user chose other volumes before the node had reported
	Unmatched bool `json:"unmatched,omitempty" since:"4"` // see unmatched.go
	InPool    bool `json:"inPool,omitempty" since:"4"`    // the pool of its unmatched node has been selected once

	Images      imagepin.Pins `json:"images,omitempty" since:"4"`      // of the latest task, if the node has reported one
	CheckImages bool          `json:"checkImages,omitempty" since:"4"` // see imageConflicts
}

type verdict string

const (
	unreported verdict = "unreported" // only the recovered state has the instance
	undecided  verdict = "undecided"  // it may or may not be current; its tasks are left alone
	decided    verdict = "decided"    // it is an ordinary instance, or an ordinary orphan
)

// switchedAway reports whether the instance has left these volumes for others. That gives them an even generation.
func (f *sighting) switchedAway() bool { return f.generation()%2 == 0 }

func (s *Scheduler) indexSighting(f *sighting) {
	all := s.recovery.sightings
	if all[f.Service] == nil {
		all[f.Service] = map[string]*sighting{}
	}
	if all[f.Service][f.ID()] = f; f.Verdict == undecided && !f.Dormant {
		s.track(f.Instance, f.live())
	}
}

func (s *Scheduler) storeSighting(f *sighting) {
	s.indexSighting(f)
	s.write(sightingKeys+f.ID(), f)
	s.changed[f.Service] = true
	delete(s.starting, f.Service)
}

// sightingOf returns nil outside a recovery.
func (s *Scheduler) sightingOf(instance string) *sighting {
	if s.recovery == nil {
		return nil
	}
	return s.recovery.sightings[placement.ServiceOf(instance)][instance]
}

// sightingsOf returns a service's sightings with a verdict. Those that are most likely to be current come first.
func (s *Scheduler) sightingsOf(service string, v verdict) (out []*sighting) {
	for f := range maps.Values(s.recovery.sightings[service]) {
		if f.Verdict == v {
			out = append(out, f)
		}
	}
	slices.SortFunc(out, func(a, b *sighting) int {
		return cmp.Or(compareBool(b.InUse, a.InUse), cmp.Compare(b.Generation, a.Generation),
			cmp.Compare(a.Task, b.Task))
	})
	return out
}

// survey records a node's first inventory after a recovery. Later ones show only what this scheduler has done.
func (s *Scheduler) survey(now time.Time, inventory placement.Inventory) {
	r := s.recovery
	if r.surveyed[inventory.Peer] {
		return
	}
	s.stopAwaiting(inventory.Peer)
	r.surveyed[inventory.Peer] = true
	s.write(surveyKeys+inventory.Peer, surveyedNode{Reported: true})
	gone := s.goneAgents()[inventory.Node.Agent]
	for _, shared := range inventory.Instances {
		reported := *shared
		if gone { // the agent is about to kill its tasks, which have been replaced
			reported.Tasks, reported.Running, reported.Index = nil, false, noIndex
		}
		f := r.newSighting(inventory, reported)
		if reported.Running && reported.Framework != r.Framework {
			if f.Dormant = true; !slices.Contains(r.OtherFrameworks, reported.Framework) {
				r.OtherFrameworks = append(r.OtherFrameworks, reported.Framework)
				s.write(recoveryKey, r)
			}
		}
		if own := s.tasks[f.Task]; own != nil && len(reported.Tasks) > 0 {
			if s.expectResult(own); s.services[own.Service].ranOtherImage(own, reported.Images) {
				f.Images, f.CheckImages = reported.Images, true
			}
		} else if sv := s.services[f.Service]; len(reported.Images) > 0 || sv != nil && len(sv.pinsOf(sv.Active)) > 0 {
			f.Images, f.CheckImages = reported.Images, true
		}
		if f.resident() || !f.Dormant && s.tasks[f.Task] == nil {
			s.recordSighting(now, f)
		} else if f.CheckImages && !f.Dormant {
			f.Verdict, f.Adopted = decided, true
			s.storeSighting(f)
		}
	}
}

func (r *recovery) newSighting(inventory placement.Inventory, reported placement.ReportedInstance) *sighting {
	node := inventory.Node
	i := &Instance{
		Service: placement.ServiceOf(reported.Instance), Index: reported.Index,
		Task: placement.TaskID(reported.Instance, reported.Incarnation),
		// A new agent has no ID yet. The instance gets it from the offer that contains its volumes.
		Agent: cmp.Or(node.Agent, "unregistered"), Host: node.Host, Region: node.Region, Zone: node.Zone,
		Role: reported.Role, Ports: reported.Ports, Volumes: reported.Volumes,
		State: mesos.TaskState_TASK_STAGING.String(), Staged: r.Time, Dormant: !reported.Running,
	}
	if layerIDPattern.MatchString(reported.Layer) {
		i.Layer = reported.Layer
	}
	if reported.Generation > 1 {
		i.Generation = reported.Generation
	}
	for _, task := range reported.Tasks {
		if task != i.Task {
			name := strings.TrimSuffix(strings.TrimPrefix(task, i.ID()+"."), "."+strconv.Itoa(reported.Incarnation))
			i.Members = append(i.Members, Member{Name: name, Task: task, State: i.State})
		}
	}
	return &sighting{
		Instance: i, Peer: inventory.Peer, Verdict: undecided, InUse: reported.Running,
		History: backups.LineageOrigin(reported.Lineage),
		Unused:  reported.Lineage != "" && reported.Generation == 0 && !reported.Running,
	}
}

// recordSighting decides the cases that do not depend on other nodes.
func (s *Scheduler) recordSighting(now time.Time, f *sighting) {
	own, release := s.instance(f.ID()), s.releases.byID[f.ID()]
	wiped := slices.ContainsFunc(s.recovery.Held, func(h HeldOperation) bool {
		return h.Wiped != nil && h.Wiped.ID() == f.ID() && !f.usedSince(h.Wiped)
	})
	switch {
	case release != nil && f.usedSince(release.Instance): // the user has decided on the basis of outdated records
		s.finishRelease(release)
	case release != nil, own == nil && wiped:
		f.Verdict, f.InUse = decided, false
	case own == nil || !own.resident():
	case own.Task == f.Task && !f.Dormant:
		f.Verdict = decided
	case f.Index != noIndex && f.Index != own.Index: // the volumes were attached to another index
	case !f.InUse && !f.switchedAway() && f.generation() <= own.generation():
		if f.Verdict = decided; own.Agent != f.Agent { // the machine has a new agent ID
			own.Agent = f.Agent
			s.suspend(s.services[own.Service], own)
		}
	case f.InUse && f.Index == noIndex: // a task of a release without indexes
		f.Index = own.Index
	}
	s.storeSighting(f)
	s.pollTasks(now, f.Instance)
}

// usedSince reports whether a sighting proves that the volumes were attached again after a record was stored.
func (f *sighting) usedSince(record *Instance) bool {
	return f.generation() > record.generation() || f.InUse && f.Task != record.Task
}

func (s *Scheduler) pollTasks(now time.Time, i *Instance) {
	for _, task := range i.live() {
		if !i.Dormant {
			s.driver.TrackAndReconcile(now, task, i.Agent)
		}
	}
}

// handleSightedStatus applies a status to the task's sighting. It reports whether the task must be left running,
// because it may be current.
func (s *Scheduler) handleSightedStatus(status *mesos.TaskStatus) bool {
	task := status.GetTaskId().GetValue()
	f := s.sightingOf(placement.InstanceOfTask(task))
	if f == nil || !slices.Contains(f.taskIDs(), task) {
		return false
	}
	if !status.GetState().Terminal() {
		return f.Verdict == undecided
	}
	if s.instanceOfTask(task) == nil {
		s.driver.Untrack(task)
	}
	if f.Verdict == undecided && !f.Dormant {
		if at := slices.IndexFunc(f.Members, func(m Member) bool { return m.Task == task }); at >= 0 {
			f.Members[at].State = status.GetState().String()
		}
		if f.Dormant = len(f.Members) == 0 || len(f.live()) == 0; f.vacant() {
			f.Verdict = decided
		}
		s.storeSighting(f)
	}
	return false
}
