package storage

import (
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
	"muster/node/frameworks/storage/protection"
	"muster/offers/mesos"
)

// release is the progress of deleting a copy.
type release struct {
	*Copy
	unended     map[string]bool // the instance's tasks that are not known to have terminated
	agent       string          // under which byAgent has it
	wantsOffers bool
	attempted   time.Time      // when the release of the reservation was last requested
	destroyed   bool           // DESTROY has been requested for the instance's volumes
	offer       *mesos.OfferID // offer used for the last release request; nil once that offer is declined
	absentSince time.Time      // time of the agent's first offer that lacked the reservation

	discard *arrangement // replaces all of the above for a copy of a group volume
}

// releases holds the copies that are being deleted.
type releases struct {
	*core
	byID    map[string]*release
	byTask  map[string]*release
	byAgent map[string]map[*release]bool
	poll    driver.Ticker

	// canceled holds the generations of the copies whose release was canceled, by ID. Their agents may have registered
	// with lower ones. It is not stored, because agents register again with the next leader.
	canceled map[string]uint64
}

func (rel *releases) add(c *Copy) {
	r := &release{Copy: c, agent: c.Agent, unended: map[string]bool{}}
	rel.byID[c.id] = r
	if IsGroupVolume(c.Service) {
		r.discard = &arrangement{Arrangement: protection.Arrangement{Copy: c.Reservation(), Action: protection.Discard}}
		rel.wakeWorker()
		return
	}
	if rel.byAgent[c.Agent] == nil {
		rel.byAgent[c.Agent] = map[*release]bool{}
	}
	rel.byAgent[c.Agent][r] = true
	for _, task := range c.user.TaskIDs() {
		rel.byTask[task], r.unended[task] = r, true
		rel.driver.Track(task, c.Agent)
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
		rel.demand.Add(driver.Want{Role: r.Role}, 1)
		rel.driver.Revive()
	} else {
		rel.demand.Add(driver.Want{Role: r.Role}, -1)
	}
}

// report applies an observation that ends a release.
func (rel *releases) report(r *release, o observation) { rel.volumes[r.Service].observe(r.Copy, o) }

// remove is the inverse of add, and also deletes the copy's entry.
func (rel *releases) remove(c *Copy) {
	r := rel.byID[c.id]
	delete(rel.byID, c.id)
	if r.discard != nil {
		rel.driver.Write(directoryKey(c), nil)
		return
	}

	rel.setWantsOffers(r, false)
	rel.wakeSuccessor(r)
	delete(rel.byAgent[r.agent], r)
	if len(rel.byAgent[r.agent]) == 0 {
		delete(rel.byAgent, r.agent)
	}
	for _, task := range c.user.TaskIDs() {
		delete(rel.byTask, task)
	}
	rel.untrack(c.user)
	rel.driver.Write(instanceKeys+c.user.Task, nil)
}

// handleStatus applies a status update if it belongs to the task of a wiped instance.
func (rel *releases) handleStatus(status *mesos.TaskStatus) {
	task, state := status.GetTaskId().GetValue(), status.GetState()
	r := rel.byTask[task]
	switch {
	case r == nil:
	case state == mesos.TaskState_TASK_GONE_BY_OPERATOR:
		rel.report(r, nodeGone)
	case state.Terminal():
		rel.wakeSuccessor(r)
		delete(r.unended, task)
		rel.setWantsOffers(r, true)
	default:
		r.unended[task] = true
		rel.driver.Track(task, r.Agent) // keep polling the task's state
		rel.setWantsOffers(r, state != mesos.TaskState_TASK_UNREACHABLE)
	}
}

// mayRun reports whether the copy had a task when it was wiped, and that task is not known to have ended.
func (r *release) mayRun() bool {
	return len(r.unended) > 0 && !mesos.TaskState(mesos.TaskState_value[r.user.State]).Terminal()
}

// hasTaskOn reports whether a wiped instance of a service may still be running on an agent.
func (rel *releases) hasTaskOn(service, agent string) bool {
	for r := range rel.byAgent[agent] {
		if r.Service == service && r.mayRun() {
			return true
		}
	}
	return false
}

// wakeSuccessor is called before a wiped instance stops holding back its service's launches. See Volume.Exclusion.
func (rel *releases) wakeSuccessor(r *release) {
	if vol := rel.volumes[r.Service]; vol != nil && vol.owner != nil && r.mayRun() && len(vol.GroupMounts()) > 0 {
		vol.owner.RetryLaunches()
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
				r.Agent = o.Node.Agent
				rel.volumes[r.Service].enter(r.Copy, deleting)
				r = rel.byID[id]
				offered[r] = true
			}
			// Wait before retrying the destruction of volumes, because DESTROY fails if the disk is missing.
			if !r.destroyed || now.Sub(r.attempted).Abs() >= driver.RetryInterval {
				r.attempted, r.offer, r.destroyed = now, o.ID(), o.Release(id, r.Generation(), r.Index) || r.destroyed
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
				rel.report(r, missing)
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
	for _, m := range rel.policy.Unoffered() {
		for _, r := range m.Reservations() {
			if pending := rel.byID[r.Instance]; pending != nil && r.Generation > pending.Generation() {
				// A dispute needs a sighting, so after a restored snapshot ObserveSighting reports the change.
				rel.volumes[pending.Service].forget(pending.Copy)
			}
			if m.UnavailableReason() != "" && len(r.Volumes) > 0 && wantsOffers(rel.byID[r.Instance]) {
				rel.driver.RequestVolume(r.Agent, r.Role, r.Volumes[0].ID)
			}
		}
	}
}

func (rel *releases) onAgent(agent string) []*release {
	return slices.SortedFunc(maps.Keys(rel.byAgent[agent]), func(a, b *release) int {
		return strings.Compare(a.id, b.id)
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
