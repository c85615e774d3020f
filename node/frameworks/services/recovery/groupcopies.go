package recovery

import "muster/offers/extension/generation"

// This file applies the rules of Judge to the copies of a group volume, which nodes list instead of reserving them.

// GroupCopy is what is known about a copy of a group volume.
type GroupCopy struct {
	Generation uint64
	History    string // see Sighting
	Installed  bool   // tasks can mount it
	InUse      bool   // a task has it
	Confined   bool   // its node is
}

// GroupVolume describes the live copy of a group volume, and how much of the cluster has been examined.
type GroupVolume struct {
	Live       GroupCopy
	Accepted   bool // tasks may have used Live since the recovery
	Awaited    bool // the node of Live may still list it
	Incomplete bool // any node may still list a copy
}

// Judge decides about a copy that tasks have used without the recovered state's knowledge. others are the volume's
// other such copies.
func (v GroupVolume) Judge(c GroupCopy, others []GroupCopy) Action {
	related := c.History == "" || v.Live.History == "" || c.History == v.Live.History
	if c.Generation < v.Live.Generation && related && !c.InUse {
		return Dismiss // the source of a move or recovery
	}

	for _, other := range others {
		if other.InUse || other.Generation >= c.Generation {
			return None
		}
	}
	switch {
	case !c.Installed, c.Generation != generation.Resumed(c.Generation):
		return None // its users have left it too
	case v.Accepted, v.Live.InUse, v.Awaited:
		return None // both may have acknowledged writes
	case !related, c.Generation <= v.Live.Generation:
		return None
	case !c.InUse && (v.Incomplete || c.Confined):
		return None // a confined node can prove a running task, but not a generation
	}
	return Adopt
}
