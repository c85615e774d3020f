package storage

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/recovery"
)

// ErrNoService means that a stored entry belongs to a service or a group volume that does not exist.
var ErrNoService = errors.New("its service does not exist")

// Load restores the catalog, after the stored services have been registered and SetRecovery has been called. shared has
// the keys of the stored instances that have volumes, are vacant or are unreadable. Load adds the first kind to their
// services.
//
// It returns the errors of the unreadable entries by key. They stay in the store, and the others are loaded normally.
func (cat *Catalog) Load(entries map[string][]byte, shared []string) map[string]error {
	failed, keys := map[string]error{}, slices.Sorted(maps.Keys(entries))
	each := func(keys []string, prefix string, load func(key string, value []byte) error) {
		for _, key := range keys {
			if !strings.HasPrefix(key, prefix) || failed[key] != nil {
				continue
			}
			if err := load(key, entries[key]); err != nil {
				failed[key] = err
			}
		}
	}

	// Each kind of entry refers only to those before it.
	each(keys, trackedKeys+"/", cat.loadTrackedVolume)
	each(shared, "", cat.loadInstance)
	each(keys, standbyKeys, cat.loadStandby)
	each(keys, undeletedKeys, cat.loadUndeleted)
	each(keys, moveKeys, cat.loadMove)
	each(keys, moveKeys, cat.linkMove)
	each(keys, backupKeys+"/", cat.backups.load)
	each(keys, resultKeys, cat.backups.loadResult)
	cat.loadSightings()

	cat.loadHomes()
	return failed
}

// loadCopy adds a stored copy to the indexes. Unlike enter, it writes nothing.
func (vol *Volume) loadCopy(c *Copy, p position) {
	c.position = p
	setKey(&vol.copies, c.id, c)
	if c.hasIndex() {
		vol.live.Put(c, c.location())
	}
	if c.passRecord != nil {
		setKey(&vol.passive, c.id, c)
	}
}

// definedVolume returns the Volume of a service or of a tracked group volume.
func (cat *core) definedVolume(id string) (*Volume, error) {
	vol := cat.volumes[id]
	if vol == nil || (vol.owner == nil && vol.group == nil) {
		return nil, ErrNoService
	}
	return vol, nil
}

func (cat *Catalog) loadInstance(key string, value []byte) error {
	r, err := decodeCopy(value)
	if err != nil {
		// The entry may be the live copy, so no pass or move may take another one for it.
		if vol := cat.volumeIndex.tracked[placement.ServiceOf(path.Base(key))]; vol != nil {
			vol.group.problem = fmt.Sprintf("failed to read the stored copy %s: %v", key, err)
		}
		return err
	}
	c := r.toCopy()
	if r.Wipe {
		cat.ensureVolume(c.Service).loadCopy(c, deleting)
		cat.releases.add(c)
		return nil
	}
	vol, err := cat.definedVolume(c.Service)
	if err != nil {
		return err
	}
	if !r.Resident() {
		if r.Generation > 0 {
			setKey(&vol.vacated, r.Index, r.Generation)
		}
		return nil
	}

	p := liveConfirmed
	if r.Lost {
		p = lostConfirmed
	}
	if f := cat.recovery.SightingOf(c.id); f != nil {
		p.trust = trustOfSighting(f)
	} else if vol.isDirectory && cat.recovery != nil && !c.created.After(cat.recovery.Time) {
		p.trust = unreported // each leader has the nodes list their directories again
	}
	vol.loadCopy(c, p)
	if vol.owner != nil {
		vol.owner.Add(c.user)
	}
	return nil
}

func (cat *Catalog) loadStandby(_ string, value []byte) error {
	r := standbyRecord{passRecord: &passRecord{}}
	if err := json.Unmarshal(value, &r); err != nil {
		return err
	}
	if r.Copy == nil || r.Copy.Instance == nil {
		return errors.New("the standby copy has no service")
	}
	c := r.Copy.toCopy()
	vol, err := cat.definedVolume(c.Service)
	if err != nil {
		return err
	}
	if vol.copies[c.id] != nil {
		return fmt.Errorf("the volumes of %s have another record", c.id)
	}

	c.passRecord = r.passRecord
	p := retained
	switch {
	case r.Undecided:
		p = unclaimedDisputed
	case r.Found:
		p = unclaimed
	case !c.Complete():
		p = incoming
	case vol.liveWithID(c.Source) != nil:
		p = standby
	}
	vol.loadCopy(c, p)
	return nil
}

func (cat *Catalog) loadUndeleted(_ string, value []byte) error {
	r, err := decodeCopy(value)
	if err != nil {
		return err
	}
	c := r.toCopy()
	if vol := cat.ensureVolume(c.Service); vol.copies[c.id] == nil {
		c.undeleted = true
		vol.loadCopy(c, unclaimed)
	}
	return nil
}

// loadMove loads a move with the copy that it owns.
func (cat *Catalog) loadMove(_ string, value []byte) error {
	r, err := decodeMove(value)
	if err != nil {
		return err
	}
	m := r.Move
	vol, err := cat.definedVolume(m.Service)
	if err != nil {
		return err
	}
	if m.Active() && m.Phase != Reserving && r.Secondary == nil {
		return fmt.Errorf("the move of %s has no volumes", m.Service)
	}

	if r.Secondary != nil {
		c := r.Secondary.toCopy()
		known := vol.copies[c.id]
		if known != nil && (known.hasIndex() || known.state == stateDeleting) {
			return fmt.Errorf("the volumes of %s have another record", c.id) // confirming the move would delete them
		}
		if r.From == nil || r.From.ID() != c.id {
			c.leftBehind = r.Secondary.KillPending
			m.Secondary = c
			if m.Active() && !m.Reverting {
				vol.loadCopy(c, incoming)
			} else {
				vol.loadCopy(c, retained)
			}
		}
		if c.leftBehind && c.user != nil {
			cat.track(c.user)
		}
	}
	cat.mover.add(vol, m)
	cat.wakeWorker()
	return nil
}

// linkMove gives a loaded move the copy that it borrows, which another move may own.
func (cat *Catalog) linkMove(_ string, value []byte) error {
	r, err := decodeMove(value)
	if err != nil {
		return err
	}
	vol, m, err := cat.mover.byID(r.ID)
	if err != nil {
		return err
	}
	if r.From != nil {
		m.From = cmp.Or(vol.copies[r.From.ID()], r.From.toCopy())
		m.From.Agent = r.From.Agent
		m.From.Ports = r.From.Ports
		if r.Secondary != nil && m.Secondary == nil {
			m.Secondary = m.From
			m.Secondary.Ports = r.Secondary.Ports
			m.Secondary.Volumes = r.Secondary.Volumes
		}
	}
	if m.CopiesInstance() && m.Active() && m.Phase != Reserving {
		cat.mover.retry(m, Copying) // the nodes must compare all data again, and the instance should run meanwhile
	}
	return nil
}

// loadSightings adds the disputed reservations that have no index.
func (cat *Catalog) loadSightings() {
	if cat.recovery == nil {
		return
	}
	for service := range cat.recovery.Sightings {
		for _, f := range cat.recovery.SightingsOf(service, recovery.Undecided) {
			if !f.Resident() {
				continue
			}
			vol := cat.ensureVolume(service)
			switch c := vol.copies[f.ID()]; {
			case c == nil:
				c = copyOfInstance(f.Instance)
				c.generation = f.Generation
				vol.loadCopy(c, unclaimedDisputed)
			case c.position == retained:
				vol.loadCopy(c, retainedDisputed)
			}
		}
	}
}
