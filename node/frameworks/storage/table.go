package storage

import (
	"maps"
)

// state tells what a copy is for.
type state int

const (
	stateUnrecorded state = iota // the catalog has no record of it
	stateIncoming                // a move or a first pass is filling it
	stateLive                    // it is the data of its index
	stateLost                    // it was live when its node was declared gone, and still holds its index
	stateStandby                 // it has a complete pass of a live copy, and gets further ones
	stateRetained                // it was replaced, or its source was, and is kept until a user deletes it
	stateUnclaimed               // its node has data that no record explains
	stateDeleting                // its node has yet to move it to the trash
)

// trust tells how far a copy's node agrees with its record. Only a restored snapshot makes it less than confirmed.
type trust int

const (
	confirmed  trust = iota // it was in use, chosen or created since the last restored snapshot
	unreported              // only the snapshot has it
	reported                // its node has it as recorded, but another node may have a newer one
	disputed                // its node has another state of it, and the judge or a user must decide
)

// position is a copy's row in the table.
type position struct {
	state state
	trust trust
}

// hasIndex reports whether the copy is the one that its index runs on, or waits for.
func (p position) hasIndex() bool { return p.state == stateLive || p.state == stateLost }

// The positions that a copy can have.
var (
	unrecorded = position{stateUnrecorded, confirmed}
	incoming   = position{stateIncoming, confirmed}
	standby    = position{stateStandby, confirmed}
	deleting   = position{stateDeleting, confirmed}

	liveConfirmed  = position{stateLive, confirmed}
	liveUnreported = position{stateLive, unreported}
	liveReported   = position{stateLive, reported}
	liveDisputed   = position{stateLive, disputed}

	lostConfirmed  = position{stateLost, confirmed}
	lostUnreported = position{stateLost, unreported}
	lostReported   = position{stateLost, reported}
	lostDisputed   = position{stateLost, disputed}

	retained         = position{stateRetained, confirmed}
	retainedDisputed = position{stateRetained, disputed}

	unclaimed         = position{stateUnclaimed, confirmed}
	unclaimedDisputed = position{stateUnclaimed, disputed}
)

// observation is something that the catalog learns about a copy, other than from a user's request.
type observation int

const (
	restored      observation = iota // its record comes from a snapshot
	seenIdle                         // its node has it as recorded
	seenInUse                        // likewise, and a task has it
	seenChanged                      // tasks have used it, or have left it, since its record was stored
	seenUsable                       // its node offers it, has installed it, or runs its task
	copied                           // a pass to it has completed
	diverged                         // a pass has found newer or other data in it than in its source
	missing                          // its node does not have it, which may be a disk that is not mounted
	vanished                         // likewise, and it has no data that exists nowhere else
	neverCreated                     // its node has not created it, or no task has run on it and its launch has failed
	deletedOnNode                    // a user has deleted or replaced it through its node
	nodeGone                         // an operator has declared its node gone, or has replaced the machine

	observationCount
)

// row gives the next position for each observation.
type row map[observation]position

// table says how a copy's position changes. A copy gets an index only through switchTo, so no cell gives it one. No
// cell deletes a copy, unless it has never been complete, or no task has run on it.
var table = map[position]row{
	unrecorded: stayIn(unrecorded, restored, copied, diverged, missing, vanished, neverCreated, deletedOnNode, nodeGone,
		seenUsable).with(row{seenIdle: unclaimed, seenInUse: unclaimedDisputed, seenChanged: unclaimedDisputed}),

	// A snapshot cannot tell whether the transfer has finished since, so the copy is left for its node to report.
	incoming: stayIn(incoming, seenIdle, seenUsable, missing, deletedOnNode, nodeGone).with(row{
		restored: unrecorded, seenInUse: unclaimedDisputed, seenChanged: unclaimedDisputed, copied: standby,
		diverged: deleting, vanished: unrecorded, neverCreated: deleting,
	}),

	liveConfirmed: stayIn(liveConfirmed, seenIdle, seenInUse, seenUsable, copied, diverged, missing, vanished).with(row{
		restored: liveUnreported, seenChanged: liveDisputed,
		neverCreated: deleting, deletedOnNode: unrecorded, nodeGone: lostConfirmed,
	}),
	liveUnreported: stayIn(liveUnreported, restored, seenUsable, copied, diverged, missing, vanished,
		neverCreated).with(row{
		seenIdle: liveReported, seenInUse: liveConfirmed, seenChanged: liveDisputed,
		deletedOnNode: unrecorded, nodeGone: lostUnreported,
	}),
	liveReported: stayIn(liveReported, seenIdle, seenUsable, copied, diverged, missing, vanished, neverCreated).with(row{
		restored: liveUnreported, seenInUse: liveConfirmed, seenChanged: liveDisputed,
		deletedOnNode: unrecorded, nodeGone: lostReported,
	}),
	// A task that is about to fail on a fenced copy makes it look used, so that settles no dispute.
	liveDisputed: stayIn(liveDisputed, seenInUse, seenChanged, seenUsable, copied, diverged, missing, vanished,
		neverCreated).with(row{
		restored: liveUnreported, seenIdle: liveReported, deletedOnNode: unrecorded, nodeGone: lostDisputed,
	}),

	lostConfirmed: stayIn(lostConfirmed, seenIdle, seenInUse, copied, diverged, missing, vanished, neverCreated,
		nodeGone).with(row{
		restored: lostUnreported, seenChanged: lostDisputed, seenUsable: liveConfirmed, deletedOnNode: unrecorded,
	}),
	lostUnreported: stayIn(lostUnreported, restored, copied, diverged, missing, vanished, neverCreated,
		nodeGone).with(row{
		seenIdle: lostReported, seenInUse: lostConfirmed, seenChanged: lostDisputed,
		seenUsable: liveUnreported, deletedOnNode: unrecorded,
	}),
	lostReported: stayIn(lostReported, seenIdle, copied, diverged, missing, vanished, neverCreated, nodeGone).with(row{
		restored: lostUnreported, seenInUse: lostConfirmed, seenChanged: lostDisputed,
		seenUsable: liveReported, deletedOnNode: unrecorded,
	}),
	lostDisputed: stayIn(lostDisputed, seenInUse, seenChanged, copied, diverged, missing, vanished, neverCreated,
		nodeGone).with(row{
		restored: lostUnreported, seenIdle: lostReported, seenUsable: liveDisputed, deletedOnNode: unrecorded,
	}),

	// Each pass checks both ends, so a standby copy needs no report after a restored snapshot.
	standby: stayIn(standby, restored, seenIdle, seenUsable, copied, missing, neverCreated, deletedOnNode,
		nodeGone).with(row{
		seenInUse: unclaimedDisputed, seenChanged: unclaimedDisputed, diverged: retained, vanished: unrecorded,
	}),

	// A task on a retained copy is one that a recovery has left behind.
	retained: stayIn(retained, restored, seenIdle, seenInUse, seenUsable, copied, diverged, missing, neverCreated,
		deletedOnNode, nodeGone).with(row{seenChanged: unclaimedDisputed, vanished: unrecorded}),
	retainedDisputed: stayIn(retainedDisputed, restored, seenIdle, seenInUse, seenUsable, copied, diverged, missing,
		neverCreated, deletedOnNode, nodeGone).with(row{seenChanged: unclaimedDisputed, vanished: unrecorded}),

	// Nothing but its node vouches for an unclaimed copy.
	unclaimed: stayIn(unclaimed, restored, seenIdle, seenUsable, copied, diverged, nodeGone).with(row{
		seenInUse: unclaimedDisputed, seenChanged: unclaimedDisputed,
		missing: unrecorded, vanished: unrecorded, neverCreated: unrecorded, deletedOnNode: unrecorded,
	}),
	unclaimedDisputed: stayIn(unclaimedDisputed, restored, seenIdle, seenInUse, seenChanged, seenUsable, copied,
		diverged, nodeGone).with(row{
		missing: unrecorded, vanished: unrecorded, neverCreated: unrecorded, deletedOnNode: unrecorded,
	}),

	// A deletion from a snapshot may have been undone since, and one of changed data was decided on outdated records.
	deleting: stayIn(deleting, seenIdle, seenInUse, seenUsable, copied, diverged).with(row{
		restored: unrecorded, seenChanged: unclaimedDisputed,
		missing: unrecorded, vanished: unrecorded, neverCreated: unrecorded, deletedOnNode: unrecorded,
		nodeGone: unrecorded,
	}),
}

// stayIn returns the cells for the observations that do not change a position.
func stayIn(p position, all ...observation) row {
	r := row{}
	for _, o := range all {
		r[o] = p
	}
	return r
}

func (r row) with(changes row) row {
	maps.Copy(r, changes)
	return r
}
