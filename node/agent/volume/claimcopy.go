package volume

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/uuid"
	"golang.org/x/sys/unix"

	"muster/isolate/diskquota"
	"muster/isolate/lib/durable"
	"muster/isolate/volume/lineage"
	"muster/offers/extension/claimvolume"
	"muster/offers/extension/generation"
)

// The installed copy of a claim's volume is the directory of the claim's reservation; see package claimvolume. The ID in
// that directory's history tells what it holds:
//
//	the persistence ID    data that the leader has not adopted yet
//	the ID of a copy      that copy
//	vacantID              nothing, and no task may mount it
//
// A directory gets the reservation's marker before it takes that place, so one rename makes each change.

var (
	// ErrUnreserved means that the copy of a claim's volume cannot be installed, because it has no reservation.
	ErrUnreserved = errors.New("no disk space has been reserved for the claim yet")
	errVacant     = errors.New("the claim's data is not installed on this node")
)

// IsClaim reports whether the volume is the reservation of a claim.
func (v Volume) IsClaim() bool {
	return claimvolume.ReservedFor(v.Resource) == v.ID() && claimvolume.Is(claimvolume.Group, v.ID())
}

func (c groupCopy) isClaim() bool { return claimvolume.Is(c.at.Group, c.at.Path) }

func vacantID(v Volume) string { return v.ID() + "#" }

func claimCopyPrefix(v Volume) string {
	return strings.ReplaceAll(claimvolume.Group, "/", "_") + "/" + v.ID() + "#"
}

// ownsHistory reports whether the ID in a directory's history belongs to a persistent volume.
func (v Volume) ownsHistory(id string) bool {
	return id == v.ID() || (v.IsClaim() && (id == vacantID(v) || strings.HasPrefix(id, claimCopyPrefix(v))))
}

// firstHistory returns the history of a persistent volume that has just been created.
func (v Volume) firstHistory() lineage.Record {
	if claimvolume.BeginsVacant(v.Resource) {
		return lineage.New(vacantID(v))
	}
	return lineage.New(v.ID())
}

func (s *Store) isVacant(v Volume) bool { return s.recordedHistory(v).ID == vacantID(v) }

// reservationOf returns the reservation of a copy's claim, or nil.
func (s *Store) reservationOf(c groupCopy) *entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.volumes {
		if e.ID() == c.at.Path && e.IsClaim() {
			return e
		}
	}
	return nil
}

// withReservation calls use with the verified history of a reservation, which nothing else changes during the call.
func (s *Store) withReservation(e *entry, use func(lineage.Record) error) error {
	e.busy.Lock()
	defer e.busy.Unlock()
	if err := s.verify(e); err != nil {
		return err
	}
	return use(s.recordedHistory(e.Volume))
}

// lookupInstalledClaim is the part of lookupGroupCopy for a claim's copy that is not shelved. v describes its shelf.
func (s *Store) lookupInstalledClaim(c groupCopy, v Volume) (Volume, error) {
	absent := fmt.Errorf("%w: this copy of %s: run `muster volume undelete %[2]s` if it was deleted", ErrUnknown, c.at.Path)
	e := s.reservationOf(c)
	if e == nil {
		return Volume{}, absent
	}
	err := s.withReservation(e, func(h lineage.Record) error {
		v.History = h
		return nil
	})
	if errors.Is(err, errMissing) || (err == nil && v.History.ID != c.id) {
		return Volume{}, absent
	} else if err != nil {
		return Volume{}, err
	}

	v.Dir = e.Dir
	v.CopyID = c.id
	v.Installed = e.Location()
	return v, nil
}

// InstalledClaims returns the reservations that hold a copy, with that copy's history. It does no I/O.
func (s *Store) InstalledClaims() (all []Volume) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.volumes {
		v := e.Volume
		v.History = s.records.Histories[e.name()]
		if strings.HasPrefix(v.History.ID, claimCopyPrefix(v)) {
			all = append(all, v)
		}
	}
	return all
}

// adoptClaim is AdoptGroupVolume for a claim. It never creates the volume.
func (s *Store) adoptClaim(c groupCopy) (adopted lineage.Record, _ error) {
	e := s.reservationOf(c)
	if e == nil {
		return adopted, fmt.Errorf("%w: %q", ErrUnknown, c.at.Path)
	}
	err := s.withReservation(e, func(h lineage.Record) error {
		if h.ID == vacantID(e.Volume) {
			return errVacant
		}
		adopted = lineage.Record{ID: c.id, Lineage: h.Lineage, Generation: generation.Resumed(h.Generation)}
		return s.writeHistory(e.Volume, adopted)
	})
	return adopted, err
}

// explainAbsentClaim is explainAbsence for a claim.
func (s *Store) explainAbsentClaim(c groupCopy, expected uint64) error {
	e := s.reservationOf(c)
	if e == nil || s.isVacant(e.Volume) {
		return nil
	}
	h := s.recordedHistory(e.Volume)
	switch h.ID {
	case c.id: // its directory is missing
		return nil
	case e.ID():
		return ErrReplaced
	}
	if err := generation.Check(c.at.Path, h.Generation, expected); err != nil {
		return err
	}
	return ErrReplaced
}

// installClaim is the part of InstallGroupCopy for a claim's shelved copy.
func (s *Store) installClaim(c groupCopy, v Volume, expected uint64, guard Guard) (lineage.Record, error) {
	if v.History.Generation > expected {
		return v.History, nil
	}
	if err := CheckComplete(v.Dir, v.History.Generation); err != nil {
		return v.History, err
	}
	e := s.reservationOf(c)
	if e == nil {
		return v.History, ErrUnreserved
	}
	change := func(step func(lineage.Record) error) error {
		return guard(func() error {
			s.arranging.Lock()
			defer s.arranging.Unlock()
			return s.withReservation(e, step)
		}, e.Location())
	}

	if err := change(func(h lineage.Record) error { return s.displaceClaim(e, h, expected) }); err != nil {
		return v.History, err
	}

	// This visits every file, so it must not keep other containers from starting.
	if s.cfg.ApplyQuota != nil {
		s.cfg.ApplyQuota(e.Volume)
	}
	if err := diskquota.Transfer(v.Dir, e.Dir); err != nil {
		return v.History, err
	}

	installed := lineage.Record{ID: c.id, Lineage: v.History.Lineage, Generation: expected}
	return installed, change(func(h lineage.Record) error {
		shelved, err := lineage.Read(v.Dir)
		if err != nil {
			return err
		}
		if shelved != v.History || h.ID != vacantID(e.Volume) || h.Generation > expected {
			return errors.New("another request has changed the copy or its reservation")
		}
		if err := s.prepareReplacement(e, v.Dir, installed); err != nil {
			return err
		}
		if err := unix.Rename(v.Dir, e.Dir); err != nil { // it fails unless the vacant directory is empty
			return &os.LinkError{Op: "rename", Old: v.Dir, New: e.Dir, Err: err}
		}
		return s.finishReplacement(e, v.Dir)
	})
}

// displaceClaim makes a reservation vacant for a copy of the expected generation, and deletes no data.
func (s *Store) displaceClaim(e *entry, h lineage.Record, expected uint64) error {
	isVacant := h.ID == vacantID(e.Volume)
	if h.Generation > expected || (h.Generation == expected && !isVacant) {
		return fmt.Errorf("%w: the node has used another copy, of generation %d", generation.ErrOutdated, h.Generation)
	}
	if isVacant {
		return nil
	}
	if h.ID == e.ID() { // the leader finds it in the node's next list
		h.ID = claimCopyPrefix(e.Volume) + uuid.NewString()
		if err := s.writeHistory(e.Volume, h); err != nil {
			return err
		}
	}
	return s.vacate(e, h)
}

// shelveClaim is shelve for a claim's installed copy.
func (s *Store) shelveClaim(c groupCopy) error {
	e := s.reservationOf(c)
	if e == nil {
		return fmt.Errorf("%w: %q", ErrUnknown, c.at.Path)
	}
	return s.withReservation(e, func(h lineage.Record) error { return s.vacate(e, h) })
}

// vacate exchanges the copy in a reservation with an empty directory. The caller holds s.arranging and e.busy.
func (s *Store) vacate(e *entry, h lineage.Record) error {
	c, err := parseGroupCopy(h.ID)
	if err != nil {
		return err
	}
	shelf := s.shelfOf(c)
	if err := s.makeShelf(c); err != nil {
		return err
	}
	if err := os.Mkdir(shelf, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}

	h.ID = vacantID(e.Volume)
	if err := s.prepareReplacement(e, shelf, h); err != nil {
		return err
	}
	if err := unix.Renameat2(unix.AT_FDCWD, shelf, unix.AT_FDCWD, e.Dir, unix.RENAME_EXCHANGE); err != nil {
		return &os.LinkError{Op: "exchange", Old: shelf, New: e.Dir, Err: err}
	}
	return errors.Join(s.finishReplacement(e, shelf), diskquota.Release(shelf))
}

// prepareReplacement lets dir pass the verification of a reservation.
func (s *Store) prepareReplacement(e *entry, dir string, h lineage.Record) error {
	s.mu.Lock()
	id := s.records.Volumes[e.name()]
	s.mu.Unlock()
	if id.Marker == "" || !writeMarker(dir, id.Marker) {
		return fmt.Errorf("failed to store the identity of volume %s in an extended attribute of %s", e.ID(), dir)
	}
	return lineage.Write(dir, h)
}

// finishReplacement records the history of the directory that has moved from a shelf into a reservation.
func (s *Store) finishReplacement(e *entry, shelf string) error {
	defer s.saveOrWarn()
	return errors.Join(s.verify(e), durable.SyncDir(filepath.Dir(e.Dir)), durable.SyncDir(filepath.Dir(shelf)))
}

// checkRelease rejects a DESTROY from claimvolume.ForRelease if the reservation has data. The caller has verified it.
func (s *Store) checkRelease(v Volume) error {
	if claimvolume.IsRelease(v.Resource) && !s.isVacant(v) {
		return fmt.Errorf("nothing was deleted: the reservation of %s still holds a copy", v.ID())
	}
	return nil
}

// release is Destroy for a reservation that has passed checkRelease. It shelves a copy that was installed since.
func (s *Store) release(v Volume) error {
	s.arranging.Lock()
	defer s.arranging.Unlock()
	e := s.track(v)
	err := s.withReservation(e, func(h lineage.Record) error {
		if h.ID != vacantID(v) {
			if err := s.vacate(e, h); err != nil {
				return err
			}
		}
		return errors.Join(diskquota.Release(v.Dir), os.Remove(v.Dir), durable.SyncDir(filepath.Dir(v.Dir)))
	})
	if errors.Is(err, errMissing) {
		return nil
	}
	return named("release reservation", err)
}
