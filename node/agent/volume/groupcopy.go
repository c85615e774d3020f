package volume

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"muster/isolate/lib/beneath"
	"muster/isolate/lib/durable"
	"muster/isolate/volume/lineage"
	"muster/offers/extension/generation"
)

// The leader names a copy of a group volume like a persistent volume without a role, and with the ID KEY#UUID, where
// KEY is a groupKey. The copy's history has that ID. An installed copy is the directory that tasks mount. All others
// are in groupCopiesDir, where no task can see them. A rename moves a copy between the two places. claimcopy.go has
// the differences for the volume of a Kubernetes claim.

const groupCopiesDir = "copies"

// MaxGroupSize stands in for the size that a group volume lacks. Sums of reservations must not overflow.
const MaxGroupSize = 1 << 50

var (
	// ErrReplaced means that a user has deleted an installed copy, or has put other data in its place.
	ErrReplaced = errors.New("a user has deleted or replaced the group volume")
	errLeft     = errors.New("it is moving, or has moved, to another node")
)

// Guard calls change unless a task uses a location. No task gets the location during the call.
type Guard func(change func() error, at Location) error

// groupCopy is a parsed ID.
type groupCopy struct {
	id, uuid string
	at       Location
}

func parseGroupCopy(id string) (groupCopy, error) {
	at := strings.LastIndex(id, "#")
	c := groupCopy{id: id, uuid: id[at+1:], at: groupLocation(id[:max(at, 0)])}
	if len(c.uuid) < 8 || strings.Trim(c.uuid, "0123456789abcdef-") != "" || CheckLocation(c.at) != nil ||
		c.at.Group == "" || c.at.Path == composeDir {
		return c, fmt.Errorf("%w: %.200q", ErrUnknown, id)
	}
	return c, nil
}

// diskOf returns the directory that has a copy's shelf and trash. It is on the file system of the installed copy.
func (s *Store) diskOf(c groupCopy) string {
	if c.isClaim() {
		return s.defaultDisk()
	}
	return s.cfg.GroupDir
}

func (s *Store) defaultDisk() string { return filepath.Join(s.cfg.WorkDir, "volumes") }

func (s *Store) shelfOf(c groupCopy) string {
	return filepath.Join(s.diskOf(c), groupCopiesDir, c.uuid)
}

// CopyPrefix returns the part that precedes the UUID in the IDs of a group volume's copies.
func (s *Store) CopyPrefix(at Location) string { return s.groupKey(at) + "#" }

// installedCopy returns the ID of the copy that a history of the group volume at a location names, or "".
func (s *Store) installedCopy(at Location, h lineage.Record) string {
	if strings.HasPrefix(h.ID, s.CopyPrefix(at)) {
		return h.ID
	}
	return ""
}

func (s *Store) lookupGroupCopy(id string) (Volume, error) {
	c, err := parseGroupCopy(id)
	if err != nil {
		return Volume{}, err
	}
	v := Volume{Key: "\x00" + id, Dir: s.shelfOf(c), Disk: s.diskOf(c), Size: MaxGroupSize, Shared: true}
	v.History, err = lineage.Read(v.Dir)
	if err == nil && v.History.ID == id {
		return v, nil
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, lineage.ErrNoRecord) {
		return Volume{}, err
	}
	if c.isClaim() {
		return s.lookupInstalledClaim(c, v)
	}
	installed, err := s.lookupGroupVolume(c.at)
	if err != nil && !errors.Is(err, ErrUnknown) {
		return Volume{}, err
	} else if installed.CopyID != id {
		return Volume{}, fmt.Errorf("%w: this copy of %s", ErrUnknown, path.Join(c.at.Group, c.at.Path))
	}
	v.Dir, v.History, v.CopyID, v.Installed = installed.Dir, installed.History, id, c.at
	v.History.ID = id
	if recorded, _ := s.groupRecord(s.groupKey(c.at)); recorded.Lineage == v.History.Lineage {
		v.History.Generation = max(v.History.Generation, recorded.Generation) // see writeGroupHistory
	}
	return v, nil
}

// updateGroupHistory is updateHistory for a copy of a group volume.
func (s *Store) updateGroupHistory(id string, change func(*lineage.Record) error) error {
	s.arranging.Lock()
	defer s.arranging.Unlock()
	v, err := s.lookupGroupCopy(id)
	if err != nil {
		return err
	}
	if e := s.containing(v.Dir); e != nil && e.IsClaim() {
		return s.updateHistory(e.Volume, change)
	}
	h := v.History
	if err := change(&h); err != nil {
		return err
	}
	return s.writeGroupHistory(v, h)
}

// writeGroupHistory records the history of an installed copy first, so that a read-only disk is still fenced.
func (s *Store) writeGroupHistory(v Volume, h lineage.Record) error {
	if at := v.Installed; at.Group != "" {
		s.setGroupRecord(at, lineage.Record{ID: at.Path, Lineage: h.Lineage, Generation: h.Generation})
	}
	d, err := beneath.Open(v.Disk, v.Dir)
	if err != nil {
		return err
	}
	defer d.Close()
	if stored, err := lineage.Read(beneath.Name(d)); err == nil && stored == h {
		return nil
	}
	if err := lineage.Write(beneath.Name(d), h); err != nil {
		return fmt.Errorf("%w: %w", ErrNotDurable, err)
	}
	return nil
}

// CreateGroupCopy creates an empty copy, unless it exists.
func (s *Store) CreateGroupCopy(id string) error {
	s.arranging.Lock()
	defer s.arranging.Unlock()
	c, err := parseGroupCopy(id)
	if err != nil {
		return err
	}
	if _, err := s.lookupGroupCopy(id); !errors.Is(err, ErrUnknown) {
		return err
	}
	if err := s.makeShelf(c); err != nil {
		return err
	}
	dir := s.shelfOf(c)
	if err := os.Mkdir(dir, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return errors.Join(lineage.Write(dir, lineage.New(id)), durable.SyncDir(filepath.Dir(dir)))
}

// ShelvedGroupCopies returns the copies that are not installed. It skips directories without a valid history.
func (s *Store) ShelvedGroupCopies() (all []Volume, err error) {
	for _, disk := range slices.Compact([]string{s.cfg.GroupDir, s.defaultDisk()}) {
		names, failure := Subdirectories(disk, groupCopiesDir)
		err = errors.Join(err, failure)
		for _, name := range names {
			dir := filepath.Join(disk, groupCopiesDir, name)
			h, unreadable := lineage.Read(dir)
			if c, malformed := parseGroupCopy(h.ID); unreadable == nil && malformed == nil && s.shelfOf(c) == dir {
				all = append(all, Volume{Dir: dir, History: h})
			}
		}
	}
	return all, err
}

func (s *Store) makeShelf(c groupCopy) error {
	disk := s.diskOf(c)
	if c.isClaim() { // the directories of persistent volumes are not private to the daemon
		if err := os.MkdirAll(disk, 0o755); err != nil {
			return err
		}
	}
	return errors.Join(os.MkdirAll(filepath.Join(disk, groupCopiesDir), 0o700), durable.SyncDir(disk))
}

// AdoptGroupVolume makes the directory that tasks mount the installed copy with an ID, without disturbing them. It
// creates the directory, unless used is set. See UseGroupVolume.
func (s *Store) AdoptGroupVolume(id string, used bool) (lineage.Record, error) {
	s.arranging.Lock()
	defer s.arranging.Unlock()
	c, err := parseGroupCopy(id)
	if err != nil {
		return lineage.Record{}, err
	}
	if _, err := os.Lstat(s.shelfOf(c)); err == nil { // the request was delayed
		return lineage.Record{}, errLeft
	}
	if c.isClaim() {
		return s.adoptClaim(c)
	}
	if err := s.prepareGroupVolume(s.groupKey(c.at), used, !used); err != nil {
		return lineage.Record{}, err
	}

	// The record gets the new generation before the directory. A task that starts in between would find it outdated.
	s.preparing.Lock()
	defer s.preparing.Unlock()
	v, err := s.lookupGroupVolume(c.at)
	if err != nil {
		return lineage.Record{}, err
	}
	v.Installed = c.at
	h := lineage.Record{ID: id, Lineage: v.History.Lineage, Generation: generation.Resumed(v.History.Generation)}
	return h, s.writeGroupHistory(v, h)
}

// InstallGroupCopy lets tasks mount a copy, and raises it to a generation. It changes nothing if the copy has a higher
// one, which it then returns.
func (s *Store) InstallGroupCopy(id string, expected uint64, guard Guard) (lineage.Record, error) {
	v, err := s.lookupGroupCopy(id)
	c, malformed := parseGroupCopy(id)
	if errors.Is(err, ErrUnknown) && malformed == nil {
		err = cmp.Or(s.explainAbsence(c, expected), err)
	}
	if err != nil {
		return lineage.Record{}, err
	}
	if v.CopyID != "" {
		return s.resumeGroupCopy(v, expected)
	}
	if s.DetachCopy != nil {
		defer s.DetachCopy(v, false)()
	}
	if c.isClaim() {
		return s.installClaim(c, v, expected, guard)
	}
	err = guard(func() error {
		s.arranging.Lock()
		defer s.arranging.Unlock()
		if v, err = s.lookupGroupCopy(id); err != nil || v.History.Generation > expected {
			return err
		}
		return s.install(c, &v, expected)
	}, c.at)
	return v.History, err
}

// resumeGroupCopy raises the generation of an installed copy. A read-only disk must not keep its tasks from starting.
func (s *Store) resumeGroupCopy(v Volume, expected uint64) (lineage.Record, error) {
	err := s.updateGroupHistory(v.History.ID, func(h *lineage.Record) error {
		h.Generation = max(h.Generation, expected)
		v.History = *h
		return nil
	})
	if errors.Is(err, ErrNotDurable) {
		s.warnUnrecorded(v, err)
		err = nil
	}
	return v.History, err
}

func (s *Store) install(c groupCopy, v *Volume, expected uint64) error {
	if v.CopyID != "" {
		return errors.New("another request has installed the copy")
	}
	if err := CheckComplete(v.Dir, v.History.Generation); err != nil {
		return err
	}
	parent, dir, err := makeParent(s.GroupDir(c.at.Group), c.at.Path)
	if err != nil {
		return err
	}
	defer parent.Close()
	if err := s.displace(c, dir, expected); err != nil {
		return err
	}
	v.History.Generation = expected
	if err := lineage.Write(v.Dir, v.History); err != nil {
		return err
	}
	// The record comes first, so that no task creates the volume empty after a crash.
	s.setPlaceholder(c.at, false)
	s.setGroupRecord(c.at, lineage.Record{ID: c.at.Path, Lineage: v.History.Lineage, Generation: expected})
	if err := os.Rename(v.Dir, dir); err != nil {
		return err
	}
	return errors.Join(parent.Sync(), durable.SyncDir(filepath.Dir(v.Dir)))
}

// displace makes way for a copy, and deletes no data. A directory that is no copy becomes another group volume.
func (s *Store) displace(c groupCopy, dir string, expected uint64) error {
	old, err := s.lookupGroupVolume(c.at)
	switch {
	case err != nil && !errors.Is(err, ErrUnknown):
		return err
	case old.CopyID != "" && old.History.Generation >= expected:
		return fmt.Errorf("%w: the node uses another copy, of generation %d", generation.ErrOutdated,
			old.History.Generation)
	case old.CopyID != "":
		return s.shelve(old.CopyID)
	}
	if err := unix.Rmdir(dir); err == nil || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return os.Rename(dir, dir+"~"+c.uuid[:8])
}

// explainAbsence returns why the node lacks a copy that should be installed, or nil if its records do not tell.
func (s *Store) explainAbsence(c groupCopy, expected uint64) error {
	if c.isClaim() {
		return s.explainAbsentClaim(c, expected)
	}
	at := c.at
	_, recorded := s.groupRecord(s.groupKey(at))
	switch v, _ := s.lookupGroupVolume(at); { // compareGroupVolume reports the error
	case v.CopyID != "":
		return generation.Check(at.Path, v.History.Generation, expected)
	case recorded && !s.isPlaceholder(at) && s.compareGroupVolume(at, true) == nil:
		return ErrReplaced
	}
	return nil
}

// ShelveGroupCopy hides a copy from tasks. It changes nothing if the copy has a higher generation than expected.
func (s *Store) ShelveGroupCopy(id string, expected uint64, guard Guard) (lineage.Record, error) {
	v, err := s.lookupGroupCopy(id)
	if err != nil || v.CopyID == "" {
		return v.History, err
	}
	err = guard(func() error {
		s.arranging.Lock()
		defer s.arranging.Unlock()
		if v, err = s.lookupGroupCopy(id); err != nil || v.CopyID == "" || v.History.Generation > expected {
			return err
		}
		return s.shelve(id)
	}, v.Installed)
	return v.History, err
}

// shelve keeps the volume's record, so that a task that still expects the volume here fails instead of starting empty.
func (s *Store) shelve(id string) error {
	c, err := parseGroupCopy(id)
	if err != nil {
		return err
	}
	if c.isClaim() {
		return s.shelveClaim(c)
	}
	if err := s.makeShelf(c); err != nil {
		return err
	}
	parent, dir, err := openParent(s.GroupDir(c.at.Group), c.at.Path)
	if err != nil {
		return err
	}
	defer parent.Close()
	if err := os.Rename(dir, s.shelfOf(c)); err != nil {
		return err
	}
	return errors.Join(parent.Sync(), durable.SyncDir(filepath.Dir(s.shelfOf(c))))
}
