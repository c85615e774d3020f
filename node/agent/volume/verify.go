package volume

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"al.essio.dev/pkg/shellescape"

	"muster/isolate"
	"muster/isolate/lib/mountpoint"
)

var errMissing = errors.New("does not exist")

// Problem describes a volume or disk that cannot be used.
type Problem struct {
	Volume      string `json:"volume_id,omitempty"` // "" for a disk
	Dir         string `json:"directory"`
	Description string `json:"problem"`
	Advice      string `json:"advice"`
}

// unavailableError describes why a volume or disk failed verification, and what the operator can do about it.
type unavailableError struct {
	cause  error
	advice string
}

func (e *unavailableError) Error() string { return e.cause.Error() + ". " + e.advice }
func (e *unavailableError) Unwrap() error { return e.cause }

// withAdvice adds advice for the operator to a verification error. name is the name by which Accept identifies the
// volume or disk.
func (s *Store) withAdvice(cause error, name string) error {
	return &unavailableError{cause, fmt.Sprintf("Mount the right disk or restore the directory. "+
		"If the change is intended, run `muster volume accept %s %s`", shellescape.Quote(s.cfg.Node), shellescape.Quote(name))}
}

// Verify checks the persistent volumes that a container is about to mount, including mounts of a path inside a volume.
// It returns an error if a volume's directory no longer matches its recorded identity.
func (s *Store) Verify(mounts []isolate.Volume) error {
	for _, m := range mounts {
		e := s.containing(m.Source)
		if e == nil {
			continue
		}
		e.busy.Lock()
		err := s.verify(e)
		if err == nil {
			err = s.checkComplete(e.Volume)
		}
		e.busy.Unlock()
		s.saveOrWarn()
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *Store) containing(path string) *entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	for ; s.volumes[path] == nil && path != filepath.Dir(path); path = filepath.Dir(path) {
	}
	return s.volumes[path]
}

// verify checks one volume and stores the result. The caller holds e.busy.
func (s *Store) verify(e *entry) error {
	err := s.compare(e.Volume)
	if err == nil {
		err = s.loadHistory(e.Volume)
	}
	if err != nil {
		err = s.withAdvice(fmt.Errorf("persistent volume %s is unavailable: %w", e.ID(), err), e.ID())
	}
	s.mu.Lock()
	previous := e.problem
	e.problem = err
	s.mu.Unlock()
	switch {
	case err != nil && previous == nil:
		s.cfg.Log.Error("persistent volume is unavailable", "volume_id", e.ID(), "err", err)
	case err == nil && previous != nil:
		s.cfg.Log.Info("persistent volume is available again", "volume_id", e.ID())
	}
	return err
}

// compare returns an error that describes how a volume's directory differs from its record, or nil if they match.
func (s *Store) compare(v Volume) error {
	diskErr := s.checkDisk(v.Disk)
	s.mu.Lock()
	id, recorded := s.records.Volumes[v.name()]
	s.mu.Unlock()

	same, err := id.matches(v.Dir)
	switch {
	case same && err == nil && id.Marker != "":
		// The marker is stored with the data. If the marker matches, this is the right volume, even if it has moved to
		// another disk.
		return nil
	case diskErr != nil:
		return diskErr
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s %w", v.Dir, errMissing)
	case err != nil:
		return err
	case !recorded:
		return s.adopt(v)
	case !same:
		return fmt.Errorf("%s has been replaced by another directory or disk", v.Dir)
	}
	return nil
}

// adopt creates the missing identity record for a volume. The caller must have checked the volume's disk.
func (s *Store) adopt(v Volume) error {
	marked, err := s.checkUnclaimed(v)
	if err != nil {
		return err
	}
	// Only a volume that is a whole MOUNT disk needs this check, because its directory exists even while the disk is
	// unmounted. The directory of any other volume exists only if its disk is present.
	if v.WholeDisk && !marked {
		mounted, err := mountpoint.IsMounted(mountpoint.Resolve(v.Dir))
		if err != nil {
			return err
		}
		empty, err := isEmpty(v.Dir)
		if err != nil {
			return err
		}
		if empty && !mounted {
			return fmt.Errorf("%s is empty and not a mount point, so its disk is probably not mounted", v.Dir)
		}
	}
	return s.restamp(v)
}

func isEmpty(dir string) (bool, error) {
	d, err := os.Open(dir)
	if err != nil {
		return false, err
	}
	defer d.Close()
	if _, err = d.Readdirnames(1); err == io.EOF {
		return true, nil
	}
	return false, err
}

// checkUnclaimed returns an error if a volume's directory holds the data of another volume of this agent, as happens
// when two disks are swapped. The result marked is true if the directory has any marker.
func (s *Store) checkUnclaimed(v Volume) (marked bool, err error) {
	marker, err := readMarker(v.Dir)
	if marker == "" {
		return false, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.volumes {
		if e.Key != v.Key && s.records.Volumes[e.name()].Marker == marker {
			return true, fmt.Errorf("%s holds volume %s, which belongs at %s", v.Dir, e.ID(), e.Dir)
		}
	}
	return true, nil
}

// checkDisk returns an error if a disk should be mounted but is not. A disk should be mounted if it was mounted before
// or if fstab lists it.
func (s *Store) checkDisk(disk string) error {
	err := s.compareDisk(disk)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disks[disk] = err
	return err
}

func (s *Store) compareDisk(disk string) error {
	s.mu.Lock()
	expected, recorded := s.records.Disks[disk]
	s.mu.Unlock()
	if !recorded {
		expected = mountpoint.Configured(s.cfg.Fstab, disk, s.cfg.WorkDir)
	}
	if expected != "" {
		mounted, err := mountpoint.IsMounted(expected)
		if err != nil {
			return err
		}
		if !mounted {
			return fmt.Errorf("no disk is mounted at %s", expected)
		}
	}
	actual, err := mountpoint.Of(disk, s.cfg.WorkDir)
	if err == nil && (!recorded || len(actual) > len(expected)) { // a disk may be mounted after the daemon starts
		s.recordDisk(disk, actual)
	}
	return err
}

func (s *Store) recordDisk(disk, mountPoint string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.records.Disks[disk], s.dirty = mountPoint, true
}

// Check verifies all disks and volumes, and returns their Problems.
func (s *Store) Check() []Problem {
	s.mu.Lock()
	disks, entries := slices.Collect(maps.Keys(s.disks)), slices.Collect(maps.Values(s.volumes))
	s.mu.Unlock()
	for _, disk := range disks {
		_ = s.checkDisk(disk) // Problems reports the result
	}
	for _, e := range entries {
		// If a volume is busy, keep its last result instead of waiting. The volume may be being deleted, which can take
		// a long time.
		if e.busy.TryLock() {
			if s.containing(e.Dir) == e { // the volume was not destroyed in the meantime
				_ = s.verify(e) // Problems reports the result
			}
			e.busy.Unlock()
		}
	}
	s.saveOrWarn()
	return s.Problems()
}

// Problems returns the volumes and disks whose last check failed, sorted by directory. It does no I/O.
func (s *Store) Problems() []Problem {
	s.mu.Lock()
	defer s.mu.Unlock()
	var problems []Problem
	add := func(volume, dir string, err error) {
		if failure := (*unavailableError)(nil); errors.As(err, &failure) {
			problems = append(problems, Problem{volume, dir, failure.cause.Error(), failure.advice})
		}
	}
	reported := map[string]bool{} // disks already mentioned in a volume's problem
	for _, e := range s.volumes {
		add(e.ID(), e.Dir, e.problem)
		reported[e.Disk] = reported[e.Disk] || e.problem != nil
	}
	for disk, err := range s.disks {
		if err != nil && !reported[disk] {
			add("", disk, s.withAdvice(fmt.Errorf("no volume can be created in %s: %w", disk, err), disk))
		}
	}
	slices.SortFunc(problems, func(a, b Problem) int { return cmp.Compare(a.Dir, b.Dir) })
	return problems
}

// Empty reports whether there is no volume or disk to check.
func (s *Store) Empty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.disks) == 0
}
