package storage

import (
	"cmp"
	"slices"
	"time"

	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/offers/extension/generation"
	"muster/offers/tenant"
)

// Copy is one copy of a volume on one node: an instance's reservation with its persistent volumes, or a directory of a
// group volume. Only this package changes it.
type Copy struct {
	Service string // the ID of its Volume
	Index   int    // whose data it has; instance.NoIndex if that is unknown
	Agent   string
	Host    string
	Role    string
	Ports   []uint64
	Volumes []placement.Volume

	id         string
	position          // only Volume.enter assigns it
	generation uint64 // 0 stands for the first; see package generation
	creation   creation
	marks

	// user is the instance that has a reservation, had it last, or gets it with a switch. It is nil for a directory.
	user *instance.Instance
	// passRecord is set for a copy that no move holds: a standby copy, or one that was such, or was found on a node.
	*passRecord
}

// marks holds the facts about a copy that matter in only one of its states.
type marks struct {
	created     time.Time    // of a directory's record
	displaced   displacement // live: a user has given its index to another copy
	manual      bool         // lost: backup.onLoss does not apply, because the latest backup may be another host's
	leftBehind  bool         // retained: tasks may still be running on it
	undeleted   bool         // unclaimed: it waits for its service to be created again
	unreachable bool         // live directory: its agent is unreachable or unknown
	absentSince time.Time    // unverified: the first offer of its agent that lacked it
}

// displacement records that a user has given an index to another copy of its data.
type displacement struct {
	Index int       `json:"index"`
	Time  time.Time `json:"time"`
}

// creation tells whether a live copy is known to exist.
type creation int

const (
	created     creation = iota // it may hold data
	provisional                 // no task can have run on it, or its node has not confirmed the directory
	unverified                  // statuses were lost, so it may hold data, or may never have been created
)

// copyOfInstance returns the record of an instance's reservation, which is in no state yet.
func copyOfInstance(i *instance.Instance) *Copy {
	return &Copy{
		Service: i.Service, Index: i.Index, Agent: i.Agent, Host: i.Host, Role: i.Role, Ports: i.Ports,
		Volumes: i.Volumes, id: i.ID(), user: i,
	}
}

// updateUser gives the copy's instance the copy's index and place.
func (c *Copy) updateUser() {
	c.user.Index = c.Index
	c.user.Agent = c.Agent
	c.user.Host = c.Host
	c.user.Ports = c.Ports
	c.user.Volumes = c.Volumes
}

// snapshot returns a value that other goroutines may read. c may be nil.
func (c *Copy) snapshot() *Copy {
	if c == nil {
		return nil
	}
	out := *c
	out.user = nil
	out.passRecord = nil
	return &out
}

// ID returns the ID of the copy, which is also that of the instance that uses it.
func (c *Copy) ID() string { return c.id }

// Generation returns the generation that commands expect of the copy. c may be nil.
func (c *Copy) Generation() uint64 {
	if c == nil {
		return generation.First
	}
	return max(c.generation, generation.First)
}

// Reservation returns the copy's volumes, with their location and expected generation.
func (c *Copy) Reservation() placement.Reservation {
	return placement.Reservation{
		Instance: c.id, Role: c.Role, Agent: c.Agent, Host: c.Host, Ports: c.Ports, Volumes: c.Volumes,
		Generation: c.Generation(),
	}
}

// IsLost reports whether the copy has an index, but its node is gone. c may be nil.
func (c *Copy) IsLost() bool { return c != nil && c.state == stateLost }

// IsProvisional reports whether the copy is known to be empty so far. c may be nil.
func (c *Copy) IsProvisional() bool {
	return c != nil && c.state == stateLive && c.creation == provisional
}

// holdsData reports whether the copy is live, and known to exist.
func (c *Copy) holdsData() bool { return c.state == stateLive && c.creation == created }

// isSpare reports whether the copy's index has been scaled away.
func (c *Copy) isSpare() bool { return c.user != nil && c.user.Spare }

// isIdle reports whether the copy's instance has no task. The users of a directory are not its own.
func (c *Copy) isIdle() bool { return c.user == nil || c.user.Dormant }

// isCutOff reports whether a live copy's agent is unreachable.
func (c *Copy) isCutOff() bool { return c.unreachable || (c.user != nil && c.user.CutOff()) }

// isDisplaced reports whether a spare may have writes that the copy which has replaced it lacks.
func (c *Copy) isDisplaced() bool {
	return c.state == stateLive && c.isSpare() && !c.displaced.Time.IsZero()
}

// isOnlyInBackups reports whether a lost copy stands for data of which the cluster has only found backups.
func (c *Copy) isOnlyInBackups() bool { return c.Agent == instance.UnknownAgent }

func (c *Copy) location() instance.Location { return instance.Location{Index: c.Index, Agent: c.Agent} }

// diskCost returns what the copy counts towards a quota.
func (c *Copy) diskCost() (cost tenant.Amounts) {
	for _, v := range c.Volumes {
		cost = cost.Add(tenant.NewAmounts(0, 0, v.Size, 0))
	}
	return cost
}

func sortByID(copies []*Copy) []*Copy {
	slices.SortFunc(copies, func(a, b *Copy) int { return cmp.Compare(a.id, b.id) })
	return copies
}
