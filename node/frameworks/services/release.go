package services

import (
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
	"muster/offers/mesos"
)

// absenceProof is how long a reservation must be missing from its agent's offers before the scheduler concludes that
// the reservation does not exist.
//
// A single offer is not enough, for three reasons. A pod's tasks and executor free their resources at different times.
// The reservation may be in another offer. The leader also applies DESTROY before the agent has confirmed it.
const absenceProof = time.Minute

// release tracks a wiped instance whose volumes have not been destroyed yet. It is stored as a dormant instance with
// the Wipe field set.
type release struct {
	*Instance
	unended     map[string]bool // the instance's tasks that are not known to have terminated
	wantsOffers bool
	attempted   time.Time      // when the release of the reservation was last requested
	destroyed   bool           // DESTROY has been requested for the instance's volumes
	offer       *mesos.OfferID // offer used for the last release request; nil once that offer is declined
	absentSince time.Time      // time of the agent's first offer that lacked the reservation
}

// releases holds the pending releases.
type releases struct {
	byID    map[string]*release
	byTask  map[string]*release
	byAgent map[string]map[*release]bool

	// canceled holds the generations of the volumes whose release was canceled, by instance ID. Their agents may have
	// registered with lower ones. It is not stored, because agents register again with the next leader.
	canceled map[string]uint64
}

// releaseIfDeleted releases the volumes of a deleted service after all of the service's tasks have terminated. Until
// then, the deletion can be rolled back without losing a volume.
func (s *Scheduler) releaseIfDeleted(sv *Service) {
	if sv.App != nil {
		return
	}
	for _, i := range sv.Instances {
		if !i.Dormant {
			return
		}
	}
	for _, i := range sv.sortedInstances() {
		s.deleteInstance(sv, i)
		s.startRelease(i)
	}
	for _, m := range sv.moves {
		s.deleteMove(sv, m)
	}
}

// wipe removes an instance and schedules the destruction of its volumes. The instance's index can be reused
// immediately.
func (s *Scheduler) wipe(sv *Service, i *Instance) {
	s.deleteInstance(sv, i)
	s.keepIndex(sv, i)
	s.startRelease(i)
}

// startRelease schedules the release of an instance's reservation. When the reserved resources are next offered, the
// scheduler destroys the volumes and unreserves the resources.
func (s *Scheduler) startRelease(i *Instance) {
	if i.resident() && i.Agent != unknownAgent {
		s.acceptVolumes(s.lastSettled, i)
		s.dropUndeletedRecord(i.ID())
		i.Dormant, i.Wipe = true, true
		s.storeInstance(i)
		s.addRelease(i)
	}
}

func (s *Scheduler) addRelease(i *Instance) {
	r := &release{Instance: i, unended: map[string]bool{}}
	s.releases.byID[i.ID()] = r
	if s.releases.byAgent[i.Agent] == nil {
		s.releases.byAgent[i.Agent] = map[*release]bool{}
	}
	s.releases.byAgent[i.Agent][r] = true
	for _, task := range i.taskIDs() {
		s.releases.byTask[task], r.unended[task] = r, true
		s.driver.Track(task, i.Agent)
	}
	s.setWantsOffers(r, true)
}

func (s *Scheduler) setWantsOffers(r *release, wants bool) {
	if wants = wants && s.policy.CheckRole(r.Role) == nil; wants == r.wantsOffers {
		return
	}
	if r.wantsOffers = wants; wants {
		s.demand.add(want{role: r.Role}, 1)
		s.driver.Revive()
	} else {
		s.demand.add(want{role: r.Role}, -1)
	}
}

func (s *Scheduler) finishRelease(r *release) {
	s.setWantsOffers(r, false)
	delete(s.releases.byID, r.ID())
	if delete(s.releases.byAgent[r.Agent], r); len(s.releases.byAgent[r.Agent]) == 0 {
		delete(s.releases.byAgent, r.Agent)
	}
	for _, task := range r.taskIDs() {
		delete(s.releases.byTask, task)
	}
	s.untrack(r.Instance)
	s.write(instanceKey(r.Instance), nil)
}

// handleReleasedStatus applies a status update if it belongs to the task of a wiped instance.
func (s *Scheduler) handleReleasedStatus(status *mesos.TaskStatus) {
	task, state := status.GetTaskId().GetValue(), status.GetState()
	r := s.releases.byTask[task]
	switch {
	case r == nil:
	case state == mesos.TaskState_TASK_GONE_BY_OPERATOR:
		s.finishRelease(r)
	case state.Terminal():
		delete(r.unended, task)
		s.setWantsOffers(r, true)
	default:
		r.unended[task] = true
		s.driver.Track(task, r.Agent) // keep polling the task's state
		s.setWantsOffers(r, state != mesos.TaskState_TASK_UNREACHABLE)
	}
}

// releaseReservations releases the offered resources of wiped instances. It also completes earlier releases if the
// offers show that they succeeded.
func (s *Scheduler) releaseReservations(now time.Time, b *placement.Batch) {
	for _, o := range b.Offers() {
		offered := map[*release]bool{}
		for _, id := range o.Reservations() {
			r := s.releases.byID[id]
			if r == nil {
				continue
			}
			offered[r], r.absentSince = true, time.Time{}
			if r.Agent != o.Node.Agent { // the machine has registered under a new agent ID
				s.finishRelease(r)
				r.Agent = o.Node.Agent
				s.startRelease(r.Instance)
				r = s.releases.byID[id]
				offered[r] = true
			}
			// Wait before retrying the destruction of volumes, because DESTROY fails if the disk is missing.
			if !r.destroyed || now.Sub(r.attempted).Abs() >= driver.RetryInterval {
				r.attempted, r.offer, r.destroyed = now, o.ID(), o.Release(id, r.generation(), r.Index) || r.destroyed
			}
		}
		for _, r := range s.releasesOn(o.Node.Agent) {
			if offered[r] || r.Role != o.Role {
				continue
			}
			if r.offer != nil && now.Sub(r.attempted).Abs() >= driver.RetryInterval {
				// If the release request was lost, the earlier offer still holds the reservation, so decline that
				// offer.
				s.driver.Decline(r.offer)
				r.offer = nil
			}
			if r.confirmAbsence(now) {
				s.finishRelease(r)
			}
		}
	}
}

const releasePollInterval = 3 * time.Second

// requestReleasedVolumes requests the volumes of wiped instances from agents that make no offers. Otherwise a full disk
// could never be freed. It also drops the releases that an agent rejects as outdated. Their volumes become orphans.
func (s *Scheduler) requestReleasedVolumes() {
	wantsOffers := func(r *release) bool { return r != nil && r.wantsOffers }
	if !slices.ContainsFunc(slices.Collect(maps.Values(s.releases.byID)), wantsOffers) {
		return
	}
	for _, m := range s.machines() {
		for _, r := range m.Reservations() {
			if pending := s.releases.byID[r.Instance]; pending != nil && r.Generation > pending.generation() {
				s.finishRelease(pending)
			}
			if m.UnavailableReason() != "" && len(r.Volumes) > 0 && wantsOffers(s.releases.byID[r.Instance]) {
				s.driver.RequestVolume(r.Agent, r.Role, r.Volumes[0].ID)
			}
		}
	}
}

func (s *Scheduler) releasesOn(agent string) []*release {
	return slices.SortedFunc(maps.Keys(s.releases.byAgent[agent]), func(a, b *release) int {
		return strings.Compare(a.Task, b.Task)
	})
}

// confirmAbsence records that an agent's offer lacked the reservation. It reports whether the reservation has been
// missing for long enough to be considered gone.
func (r *release) confirmAbsence(now time.Time) bool {
	if r.absentSince.IsZero() || r.absentSince.After(now) || len(r.unended) > 0 && !r.destroyed {
		r.absentSince = now
	}
	return now.Sub(r.absentSince) >= absenceProof
}
