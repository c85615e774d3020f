package services

import (
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
	"muster/node/frameworks/services/instance"
	"muster/node/frameworks/services/protection"
	"muster/offers/mesos"
)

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

	discard *arrangement // replaces all of the above for a copy of a group volume
}

// releases holds the pending releases.
type releases struct {
	*state
	recoverer *recoverer
	undeleted map[string]*Instance // by instance ID; see RecordUndeleted
	byID      map[string]*release
	byTask    map[string]*release
	byAgent   map[string]map[*release]bool

	// canceled holds the generations of the volumes whose release was canceled, by instance ID. Their agents may have
	// registered with lower ones. It is not stored, because agents register again with the next leader.
	canceled map[string]uint64
}

// releaseIfDeleted releases the volumes of a deleted service after all of the service's tasks have terminated. Until
// then, the deletion can be rolled back without losing a volume.
func (u updater) releaseIfDeleted() {
	if u.App != nil {
		return
	}
	for _, i := range u.Instances {
		if !i.Dormant {
			return
		}
	}
	for _, i := range u.sortedInstances() {
		u.deleteInstance(i)
		u.releases.start(i)
	}
	for _, m := range u.moves {
		u.mover.remove(u.Service, m)
	}
	for _, id := range slices.Sorted(maps.Keys(u.copies.byID)) {
		u.standbys.remove(u.Service, u.copies.byID[id])
	}
}

// wipe removes an instance and schedules the destruction of its volumes. The instance's index can be reused
// immediately.
func (rel *releases) wipe(sv *Service, i *Instance) {
	sv.deleteInstance(i)
	sv.keepIndex(i)
	rel.start(i)
}

// start schedules the release of an instance's reservation. When the reserved resources are next offered, the
// scheduler destroys the volumes and unreserves the resources.
func (rel *releases) start(i *Instance) {
	if i.Resident() && i.Agent != instance.UnknownAgent {
		rel.recoverer.acceptVolumes(rel.lastSettled, i)
		rel.dropUndeletedRecord(i.ID())
		i.Release()
		rel.storeInstance(i)
		rel.add(i)
	}
}

func (rel *releases) add(i *Instance) {
	r := &release{Instance: i, unended: map[string]bool{}}
	if rel.byID[i.ID()] = r; isGroupVolume(i.Service) {
		r.discard = &arrangement{Arrangement: protection.Arrangement{Copy: i.Reservation(), Action: protection.Discard}}
		rel.emit(Event{VolumeWork: true})
		return
	}
	if rel.byAgent[i.Agent] == nil {
		rel.byAgent[i.Agent] = map[*release]bool{}
	}
	rel.byAgent[i.Agent][r] = true
	for _, task := range i.TaskIDs() {
		rel.byTask[task], r.unended[task] = r, true
		rel.driver.Track(task, i.Agent)
	}
	rel.setWantsOffers(r, true)
}

func (rel *releases) setWantsOffers(r *release, wants bool) {
	wants = wants && rel.policy.CheckRole(r.Role) == nil
	if wants == r.wantsOffers {
		return
	}
	r.wantsOffers = wants
	if wants {
		rel.demand.add(want{role: r.Role}, 1)
		rel.driver.Revive()
	} else {
		rel.demand.add(want{role: r.Role}, -1)
	}
}

func (rel *releases) finish(r *release) {
	rel.setWantsOffers(r, false)
	delete(rel.byID, r.ID())
	delete(rel.byAgent[r.Agent], r)
	if len(rel.byAgent[r.Agent]) == 0 {
		delete(rel.byAgent, r.Agent)
	}
	for _, task := range r.TaskIDs() {
		delete(rel.byTask, task)
	}
	rel.untrack(r.Instance)
	rel.write(instanceKey(r.Instance), nil)
}

// handleStatus applies a status update if it belongs to the task of a wiped instance.
func (rel *releases) handleStatus(status *mesos.TaskStatus) {
	task, state := status.GetTaskId().GetValue(), status.GetState()
	r := rel.byTask[task]
	switch {
	case r == nil:
	case state == mesos.TaskState_TASK_GONE_BY_OPERATOR:
		rel.finish(r)
	case state.Terminal():
		delete(r.unended, task)
		rel.setWantsOffers(r, true)
	default:
		r.unended[task] = true
		rel.driver.Track(task, r.Agent) // keep polling the task's state
		rel.setWantsOffers(r, state != mesos.TaskState_TASK_UNREACHABLE)
	}
}

// releaseReservations releases the offered resources of wiped instances. It also completes pending releases if the
// offers show that they succeeded.
func (rel *releases) releaseReservations(now time.Time, b *placement.Batch) {
	for _, o := range b.Offers() {
		offered := map[*release]bool{}
		for _, id := range o.Reservations() {
			r := rel.byID[id]
			if r == nil {
				continue
			}
			offered[r], r.absentSince = true, time.Time{}
			if r.Agent != o.Node.Agent { // the machine has registered under a new agent ID
				rel.finish(r)
				r.Agent = o.Node.Agent
				rel.start(r.Instance)
				r = rel.byID[id]
				offered[r] = true
			}
			// Wait before retrying the destruction of volumes, because DESTROY fails if the disk is missing.
			if !r.destroyed || now.Sub(r.attempted).Abs() >= driver.RetryInterval {
				r.attempted, r.offer, r.destroyed = now, o.ID(), o.Release(id, r.ExpectedGeneration(), r.Index) || r.destroyed
			}
		}
		for _, r := range rel.onAgent(o.Node.Agent) {
			if offered[r] || r.Role != o.Role {
				continue
			}
			if r.offer != nil && now.Sub(r.attempted).Abs() >= driver.RetryInterval {
				// If the release request was lost, the earlier offer still holds the reservation, so decline that
				// offer.
				rel.driver.Decline(r.offer)
				r.offer = nil
			}
			if r.confirmAbsence(now) {
				rel.finish(r)
			}
		}
	}
}

const releasePollInterval = 3 * time.Second

// requestVolumes requests the volumes of wiped instances from agents that make no offers. Otherwise a full disk
// could never be freed. It also drops the releases that an agent rejects as outdated. Their volumes become orphans.
func (rel *releases) requestVolumes() {
	rel.discardGroupCopies()
	wantsOffers := func(r *release) bool { return r != nil && r.wantsOffers }
	if !slices.ContainsFunc(slices.Collect(maps.Values(rel.byID)), wantsOffers) {
		return
	}
	for _, m := range rel.machines() {
		for _, r := range m.Reservations() {
			if pending := rel.byID[r.Instance]; pending != nil && r.Generation > pending.ExpectedGeneration() {
				rel.finish(pending)
			}
			if m.UnavailableReason() != "" && len(r.Volumes) > 0 && wantsOffers(rel.byID[r.Instance]) {
				rel.driver.RequestVolume(r.Agent, r.Role, r.Volumes[0].ID)
			}
		}
	}
}

func (rel *releases) onAgent(agent string) []*release {
	return slices.SortedFunc(maps.Keys(rel.byAgent[agent]), func(a, b *release) int {
		return strings.Compare(a.Task, b.Task)
	})
}

// confirmAbsence records that an agent's offer lacked the reservation. It reports whether the reservation has been
// missing for long enough to be considered gone.
func (r *release) confirmAbsence(now time.Time) bool {
	if r.absentSince.IsZero() || r.absentSince.After(now) || len(r.unended) > 0 && !r.destroyed {
		r.absentSince = now
	}
	return now.Sub(r.absentSince) >= instance.AbsenceProof
}
