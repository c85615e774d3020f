package storage

import (
	"encoding/json"
	"errors"
	"time"

	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/offers/mesos"
)

// This file has the stored form of copies and moves. The previous release reads and writes the same entries during an
// upgrade, so a copy's entry depends on its state:
//
//	live, lost, deleting   instance/TASK, which a live reservation shares with its instance
//	with a passRecord      standby/ID
//	held by a move         move/ID
//	undeleted              undeleted/ID
//	disputed reservation   its sighting
//
// A change of their form needs a step in package migrate.
const (
	instanceKeys  = "instance/"  // followed by the task ID
	standbyKeys   = "standby/"   // followed by the copy's ID
	moveKeys      = "move/"      // followed by the ID of the move
	undeletedKeys = "undeleted/" // followed by the copy's ID
	trackedKeys   = "volume"     // followed by the ID of a group volume, which begins with a slash
)

// copyRecord is a stored copy, with its instance.
type copyRecord struct {
	*instance.Instance
	Generation    uint64       `json:"generation,omitempty"`
	Wipe          bool         `json:"wipe,omitempty"`
	Lost          bool         `json:"lost,omitempty"`
	Displaced     displacement `json:"displaced,omitzero"`
	ManualRestore bool         `json:"manualRestore,omitempty"`
	Provisional   bool         `json:"provisional,omitempty"`
	Unverified    bool         `json:"unverified,omitempty"`
}

// standbyRecord is a stored copy with a passRecord.
type standbyRecord struct {
	Copy *copyRecord `json:"copy"`
	*passRecord
	Found     bool `json:"found,omitempty"`     // it is unclaimed
	Undecided bool `json:"undecided,omitempty"` // it is disputed
}

// moveRecord is a stored move, with the copies that it reads and holds.
type moveRecord struct {
	*Move
	From      *copyRecord `json:"from,omitempty"`
	Secondary *copyRecord `json:"standby,omitempty"`
}

// InstanceRecord returns what a scheduler stores for one of the service's instances.
func (vol *Volume) InstanceRecord(i *instance.Instance) any {
	if c := vol.copyOf(i); c != nil {
		return c.recordWith(i)
	}
	if i.Vacant() {
		return &copyRecord{Instance: i, Generation: vol.vacated[i.Index]}
	}
	return &copyRecord{Instance: i}
}

// storeCopy writes the entry that holds a copy.
func (cat *core) storeCopy(c *Copy) {
	vol := cat.volumes[c.Service]
	if c.hasIndex() {
		vol.live.Put(c, c.location())
	}
	switch {
	case c.hasIndex() && !vol.isDirectory:
		c.updateUser()
		vol.owner.Store(c.user)
	case c.hasIndex(), c.state == stateDeleting:
		r := cat.recordOf(c)
		cat.driver.Write(instanceKeys+r.Task, r)
	case c.passRecord != nil:
		cat.driver.Write(standbyKeys+c.id, standbyRecord{
			Copy: cat.recordOf(c), passRecord: c.passRecord, Found: c.state == stateUnclaimed,
			Undecided: c.trust == disputed,
		})
	case c.undeleted:
		cat.driver.Write(undeletedKeys+c.id, cat.recordOf(c))
	}
}

func directoryKey(c *Copy) string { return instanceKeys + placement.TaskID(c.id, 0) }

// recordOf returns nil if c is nil.
func (cat *core) recordOf(c *Copy) *copyRecord {
	if c == nil {
		return nil
	}
	i := instance.Instance{
		Service: c.Service, Task: placement.TaskID(c.id, 0), State: mesos.TaskState_TASK_KILLED.String(),
		Staged: cat.confirmationTime(c), Dormant: true,
	}
	if c.user != nil {
		i = *c.user
	}
	shown := *c
	shown.user = &i
	shown.updateUser()
	if !c.hasIndex() {
		i.Dormant = true
		i.KillPending = c.leftBehind
	}
	return c.recordWith(&i)
}

func (c *Copy) recordWith(i *instance.Instance) *copyRecord {
	return &copyRecord{
		Instance: i, Generation: c.generation, Wipe: c.state == stateDeleting, Lost: c.IsLost(), Displaced: c.displaced,
		ManualRestore: c.manual, Provisional: c.creation == provisional, Unverified: c.creation == unverified,
	}
}

// confirmationTime encodes the trust of a live directory: it is confirmed if the time is after the recovery's.
func (cat *core) confirmationTime(c *Copy) time.Time {
	switch r := cat.recovery; {
	case r == nil || c.created.After(r.Time) == (c.trust == confirmed):
		return c.created
	case c.trust == confirmed:
		return r.Time.Add(time.Millisecond)
	default:
		return r.Time
	}
}

// toCopy returns a copy that is in no state yet.
func (r *copyRecord) toCopy() *Copy {
	c := copyOfInstance(r.Instance)
	c.generation = r.Generation
	c.displaced = r.Displaced
	c.manual = r.ManualRestore
	switch {
	case r.Provisional:
		c.creation = provisional
	case r.Unverified:
		c.creation = unverified
	}
	if IsGroupVolume(c.Service) {
		c.user = nil
		c.created = r.Staged
	}
	return c
}

func (cat *core) recordOfMove(m *Move) moveRecord {
	return moveRecord{Move: m, From: cat.recordOf(m.From), Secondary: cat.recordOf(m.Secondary)}
}

func decodeCopy(value []byte) (*copyRecord, error) {
	r := &copyRecord{Instance: &instance.Instance{}}
	return r, json.Unmarshal(value, r)
}

func decodeMove(value []byte) (moveRecord, error) {
	r := moveRecord{Move: &Move{}}
	if err := json.Unmarshal(value, &r); err != nil {
		return r, err
	}
	if (r.From != nil && r.From.Instance == nil) || (r.Secondary != nil && r.Secondary.Instance == nil) {
		return r, errors.New("the move has a copy without an ID")
	}
	return r, nil
}
