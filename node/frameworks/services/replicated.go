package services

// A replicatedResult tells whether convergeReplicated has reached a decision.
type replicatedResult int

const (
	slotsDecided replicatedResult = iota // the open slots are known
	slotsChanged                         // slots were added or removed first, so converge must start again
)

// convergeReplicated is the step of converge that decides for a service with a number of instances. A census is a
// snapshot, so each step that kills an instance is followed by a new one.
func (u updater) convergeReplicated() replicatedResult {
	// The census depends on which spare volumes are usable, and on which indexes are meant for canaries.
	u.volume.FindLostSpares()
	if u.inCanary() && !u.canariesAreExtra() {
		u.chooseCanaries(u.sortedInstances(), true)
	}
	u.addNextOutdated()
	c := u.censusInScope(u.now)
	if c.idle.slots > 0 && c.countSlots() > u.Active.Instances { // any slot may be the one to go
		u.scope = scope{}
		c = u.takeCensus(u.now)
	}

	// Get the set of slots right first, so that nothing is replaced in a slot that is about to go.
	if u.correctSlots(c) {
		return slotsChanged
	}

	// A quarantined service has no valid definition to launch, so its instances are not replaced.
	if u.problem == "" {
		c = u.killReplaced(c)
		u.open, u.missing = c.openSlots(u.Service)
		u.unblockUpdate(c)
		if u.inCanary() {
			u.convergeCanaries(c)
			u.bypassBackoff(u.now)
		}
		u.stopRejected()
	}

	// While the service is steady, a status update can adjust these results without another census.
	inTransition := len(c.outdated) + len(c.failing) + len(c.leaving) + len(c.stopping)
	u.steady = inTransition == 0 && !u.inCanary() && c.countSlots() <= u.Active.Instances
	ready := c.idle.covering + countInstances(u.ready, c.current)
	u.unready = u.Active.Instances - ready - c.countCutOff() - len(c.exited)

	// Rebalancing comes last, because it makes the service unsteady again.
	if u.Rebalancing {
		u.advanceRebalance(c)
	}
	return slotsDecided
}

// correctSlots makes at most one kind of correction, because each invalidates the census. It reports whether it made one.
func (u updater) correctSlots(c *census) bool {
	if u.scale(c) {
		return true
	}
	if u.deleteVacancies(c) {
		return true
	}
	return u.cancelFailedMoves(c)
}

// killReplaced kills the instances that have been replaced or may be replaced now, and returns a current census.
func (u updater) killReplaced(c *census) *census {
	if u.killPredecessors(c) {
		c = u.censusInScope(u.now)
	}
	if u.replace(c) {
		c = u.censusInScope(u.now)
	}
	return c
}
