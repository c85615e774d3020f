package storage

import (
	"slices"
	"time"

	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/offers/extension/generation"
	"muster/offers/mesos"
)

// This file applies what launches, statuses and offers show about the live copy of an instance.

// NextGeneration returns the generation that the next task of an index must find, or give to its new volumes. previous
// is the instance that it replaces, and may be nil.
func (vol *Volume) NextGeneration(previous *instance.Instance, index int) uint64 {
	if c := vol.copyOf(previous); c != nil {
		return generation.Resumed(c.Generation())
	}
	return generation.Resumed(max(vol.vacated[index], generation.First))
}

// RecordLaunch adds the instance of a new task with volumes to its service. The task continues on the live copy with
// its ID, or creates that copy.
func (vol *Volume) RecordLaunch(i *instance.Instance) {
	c := vol.liveWithID(i.ID())
	if c == nil {
		c = copyOfInstance(i)
		c.creation = provisional
		if g := vol.vacated[i.Index]; g > 0 {
			c.generation = generation.Resumed(g)
		}
		vol.switchTo(i.Index, c, firstCopy)
		return
	}

	vol.owner.Remove(c.user)
	before := *c
	*c = *copyOfInstance(i)
	c.position = before.position
	if before.creation == unverified { // offered volumes may still be unconfirmed by their agent
		c.creation = unverified
	}
	if before.generation > 0 { // it differs only if a switch was abandoned after the fence
		c.generation = generation.Resumed(before.generation)
	}
	vol.owner.Add(i)
	vol.storeCopy(c)
	vol.observe(c, seenUsable)
	vol.observe(c, seenInUse) // it may get new writes, so no report replaces it any more
}

// ObserveStatus records whether a status shows that an instance's task may have run.
func (vol *Volume) ObserveStatus(i *instance.Instance, status *mesos.TaskStatus) {
	c := vol.copyOf(i)
	if c == nil || c.creation == created {
		return
	}
	switch status.GetState() {
	case mesos.TaskState_TASK_STAGING, mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_UNREACHABLE,
		mesos.TaskState_TASK_UNKNOWN, mesos.TaskState_TASK_GONE, mesos.TaskState_TASK_DROPPED, mesos.TaskState_TASK_ERROR:
		return
	}
	if !vol.NeverRan(i, status) {
		vol.Keep(i)
	}
}

// Keep records that an instance's volumes exist, so that they are used again even if no task has run on them.
func (vol *Volume) Keep(i *instance.Instance) {
	c := vol.copyOf(i)
	c.creation = created
	vol.storeCopy(c)
}

// Doubt records that the statuses of an instance's task were lost.
func (vol *Volume) Doubt(i *instance.Instance) {
	if c := vol.copyOf(i); c != nil && c.creation == provisional {
		c.creation = unverified
	}
}

// NeverRan reports whether a status proves that the first task on an instance's volumes never ran. If so, the volumes
// are empty or were never created. This is the only case in which they are destroyed without a request from a user.
func (vol *Volume) NeverRan(i *instance.Instance, status *mesos.TaskStatus) bool {
	if !vol.copyOf(i).IsProvisional() {
		return false
	}
	switch status.GetState() {
	case mesos.TaskState_TASK_DROPPED, mesos.TaskState_TASK_ERROR:
		return true
	case mesos.TaskState_TASK_FAILED:
		return status.GetReason() == mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED
	case mesos.TaskState_TASK_GONE: // the agent is registered and does not know the task
		return status.GetReason() == mesos.TaskStatus_REASON_RECONCILIATION
	}
	return false
}

// ObserveNeverCreated deletes the empty volumes of an instance, and lets its index start again.
func (vol *Volume) ObserveNeverCreated(i *instance.Instance) {
	if c := vol.copyOf(i); table[c.position][neverCreated] == deleting {
		vol.vacate(c, func(c *Copy) { vol.observe(c, neverCreated) })
	}
}

// ObserveNeverReserved is ObserveNeverCreated if the leader has dropped the whole launch.
func (vol *Volume) ObserveNeverReserved(i *instance.Instance) { vol.vacate(vol.copyOf(i), vol.forget) }

// absenceProof is how long a reservation must be missing from its agent's offers before it counts as nonexistent.
//
// A single offer is not enough, for three reasons. A pod's tasks and executor free their resources at different times.
// The reservation may be in another offer. The leader also applies DESTROY before the agent has confirmed it.
const absenceProof = time.Minute

// IsAbsent is called for each batch of offers that lacks an instance's volumes. It reports whether they are unverified,
// and have been missing for long enough to conclude that they were never created.
func (vol *Volume) IsAbsent(now time.Time, i *instance.Instance, b *placement.Batch) bool {
	c := vol.copyOf(i)
	isOwn := func(o *placement.Offer) bool { return o.Node.Agent == c.Agent && o.Role == c.Role }
	if c.creation != unverified || !slices.ContainsFunc(b.Offers(), isOwn) {
		return false
	}
	if c.absentSince.IsZero() || c.absentSince.After(now) {
		c.absentSince = now
	}
	return now.Sub(c.absentSince) >= absenceProof
}

// ObserveAlive records that the task of an instance without one has turned out to be alive.
func (vol *Volume) ObserveAlive(i *instance.Instance) {
	if c := vol.copyOf(i); c != nil {
		vol.observe(c, seenUsable)
	}
}

// ObserveOffered records that a stopped instance's volumes are on a new agent of their machine. It reports whether
// that is news.
func (vol *Volume) ObserveOffered(id, agent string) bool {
	c := vol.liveWithID(id)
	if c == nil || !c.isIdle() || c.Agent == agent || (c.IsLost() && vol.activeMove(c.Index) != nil) {
		return false
	}
	c.Agent = agent
	c.user.AgentMissing = false
	vol.storeCopy(c)
	vol.observe(c, seenUsable)
	return true
}

// FindLostSpares notices spare copies that have returned. No launch would, because they wait for no offer.
func (vol *Volume) FindLostSpares() {
	for c := range vol.live.Of {
		if c.IsLost() && c.isSpare() && vol.ObserveOffered(c.id, vol.currentAgent(c)) {
			vol.untrack(c.user)
		}
	}
}

// ObserveGone records that an instance's agent was declared gone. Unless it must wait for its data, the
// index gets new ones on another agent. The old ones are not destroyed, so they can be attached if the machine returns.
//
// It reports whether the index will start empty, although it may have had data.
func (vol *Volume) ObserveGone(i *instance.Instance, mustWait bool) (startsEmpty bool) {
	c := vol.copyOf(i)
	if c.IsLost() || (mustWait && c.creation != unverified) {
		vol.markLost(c)
		return false
	}
	vol.vacate(c, vol.forget)
	return c.creation != unverified
}

// Wipe destroys an instance's volumes. Its index can be used again immediately.
func (vol *Volume) Wipe(i *instance.Instance) { vol.vacate(vol.copyOf(i), vol.discard) }

// Orphan removes an instance, and leaves its volumes on their node.
func (vol *Volume) Orphan(i *instance.Instance) { vol.forget(vol.copyOf(i)) }

// Reuse records that a spare has its slot back, so its data no longer counts as displaced. The caller stores it.
func (vol *Volume) Reuse(i *instance.Instance) {
	if c := vol.copyOf(i); c != nil {
		c.displaced = displacement{}
	}
}

// HandleStrayStatus applies the status of a task that belongs to no instance. Its copy may be retained or deleted.
func (cat *Catalog) HandleStrayStatus(status *mesos.TaskStatus) {
	cat.releases.handleStatus(status)
	task := status.GetTaskId().GetValue()
	if _, c := cat.copyByID(placement.InstanceOfTask(task)); c != nil && c.leftBehind && !status.GetState().Terminal() {
		cat.driver.Track(task, c.Agent) // keep asking until it has ended
	}
}

func (cat *core) track(i *instance.Instance) {
	for _, task := range i.TaskIDs() {
		cat.driver.Track(task, i.Agent)
	}
}

func (cat *core) untrack(i *instance.Instance) {
	for _, task := range i.TaskIDs() {
		cat.driver.Untrack(task)
	}
}
