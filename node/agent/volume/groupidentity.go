package volume

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"al.essio.dev/pkg/shellescape"

	"muster/isolate/volume/lineage"
	"muster/offers/extension/claimvolume"
	"muster/offers/extension/generation"
)

// The Store records the history of each group volume that a task has mounted. A zero record means that a user has
// deleted or replaced the volume, so the next task accepts what it finds.

// groupKey returns the path of the volume that contains a location, relative to Config.GroupDir.
func (s *Store) groupKey(at Location) string {
	name, _ := SplitGroupPath(at.Path)
	return path.Join(filepath.Base(s.GroupDir(at.Group)), name)
}

// groupLocation is the inverse of groupKey. The path is "." for the directory of the whole group.
func groupLocation(key string) Location {
	group, below, _ := strings.Cut(key, "/")
	name, _ := SplitGroupPath(below)
	return Location{Group: strings.ReplaceAll(group, "_", "/"), Path: path.Clean(name)}
}

func (s *Store) groupRecord(key string) (h lineage.Record, recorded bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	h, recorded = s.records.Groups[key]
	return h, recorded
}

// UseGroupVolume prepares a group volume for a task, and fails if it has lost the data that earlier tasks have used.
// mount is relative to Config.GroupDir. used means that the scheduler has seen it in use on a node of this name.
func (s *Store) UseGroupVolume(mount string, used bool) error {
	return s.prepareGroupVolume(mount, used, false)
}

// VisitGroupVolume is UseGroupVolume for a job or a read-only mount, whose earlier use the scheduler does not record.
// A volume that it creates is a placeholder, which does not satisfy a service that expects its data.
func (s *Store) VisitGroupVolume(mount string) error { return s.prepareGroupVolume(mount, false, true) }

// RequireGroupCopy fails if the node has lost both its record of a group volume and the copy that it has confirmed to the
// leader. The volume would then look new. With a record, prepareGroupVolume can tell a loss from a deletion.
func (s *Store) RequireGroupCopy(mount string) error {
	if err := checkGroupMount(mount); err != nil {
		return err
	}
	at := groupLocation(mount)
	if _, recorded := s.groupRecord(s.groupKey(at)); recorded {
		return nil
	}

	v, err := s.lookupGroupVolume(at)
	if errors.Is(err, ErrUnknown) || (err == nil && v.CopyID == "") {
		err = errors.New("this node has had a copy of it, but that is missing")
	}
	if err != nil {
		return s.unavailableGroupVolume(at, err)
	}
	return nil
}

func checkGroupMount(mount string) error {
	if !filepath.IsLocal(mount) || path.Clean(mount) != mount || !strings.HasPrefix(mount, "_") {
		return fmt.Errorf("%w: %q is not the name of a group volume", ErrLocation, mount)
	}
	return nil
}

// unavailableGroupVolume adds the remedies to the cause for which a task may not mount a volume.
func (s *Store) unavailableGroupVolume(at Location, cause error) error {
	return &generation.GroupVolumeError{Name: path.Join(at.Group, at.Path), Err: fmt.Errorf(
		"%w. Mount its disk, or restore a backup with `muster volume restore`. To start without its data, run "+
			"`muster volume accept %s %s`", cause, shellescape.Quote(s.cfg.Node),
		shellescape.Quote(filepath.Join(s.cfg.GroupDir, s.groupKey(at))))}
}

func (s *Store) prepareGroupVolume(mount string, used, visit bool) error {
	if err := checkGroupMount(mount); err != nil {
		return err
	}

	at := groupLocation(mount)
	if claimvolume.Is(at.Group, at.Path) {
		return fmt.Errorf("%w: only pods can mount %s, which is the volume of a Kubernetes claim", ErrLocation, at.Path)
	}

	// A reader that overtook a writer would mark the writer's new volume as a placeholder.
	s.preparing.Lock()
	defer s.preparing.Unlock()

	_, recorded := s.groupRecord(s.groupKey(at))
	err := s.compareGroupVolume(at, used)
	if used && s.isPlaceholder(at) {
		err = errors.New("earlier tasks have used it, but a job or a read-only mount has created this copy empty")
	} else if errors.Is(err, errLeft) {
		return fmt.Errorf("group volume %s cannot be mounted: %w", path.Join(at.Group, at.Path), err)
	} else if err != nil && recorded && s.managedByTasks(at) {
		err = nil
	}
	if err != nil {
		return s.unavailableGroupVolume(at, err)
	}
	if !visit {
		s.setPlaceholder(at, false)
	} else if _, err := s.lookupGroupVolume(at); !recorded && errors.Is(err, ErrUnknown) {
		s.setPlaceholder(at, true)
	}
	return s.recordGroupVolume(at)
}

// isPlaceholder reports whether VisitGroupVolume has created a volume that no service has written to. 0.7.0 also marked
// volumes whose first writer and first reader started concurrently, so its marks apply only to volumes without files.
func (s *Store) isPlaceholder(at Location) bool {
	key := s.groupKey(at)
	s.mu.Lock()
	marked, certain := s.records.Placeholders[key], s.records.Certain[key]
	s.mu.Unlock()
	if !marked || certain {
		return marked
	}
	found, err := s.hasFiles(at)
	return err != nil || !found // an unreadable volume keeps its mark
}

// hasFiles reports whether a group volume contains anything but directories, which a mount may have created.
func (s *Store) hasFiles(at Location) (found bool, _ error) {
	v, err := s.lookupGroupVolume(at)
	if err != nil {
		return false, err
	}
	err = fs.WalkDir(os.DirFS(v.Dir), ".", func(_ string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		found = true
		return fs.SkipAll
	})
	return found, err
}

func (s *Store) setPlaceholder(at Location, placeholder bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	key := s.groupKey(at)
	s.dirty = s.dirty || s.records.Placeholders[key] != placeholder
	if placeholder {
		s.records.Placeholders[key] = true
		s.records.Certain[key] = true
	} else {
		delete(s.records.Placeholders, key)
		delete(s.records.Certain, key)
	}
}

func (s *Store) compareGroupVolume(at Location, used bool) error {
	want, recorded := s.groupRecord(s.groupKey(at))
	v, err := s.lookupGroupVolume(at)
	switch missing := errors.Is(err, ErrUnknown); {
	case missing && (want.Lineage != "" || used && !recorded):
		return errors.New("earlier tasks have used it, but its directory is missing")
	case missing:
	case err != nil:
		return err
	case v.CopyID != "" && v.History.Generation != generation.Resumed(v.History.Generation):
		return errLeft
	case want.Lineage == "":
	case v.History.Generation < want.Generation:
		return fmt.Errorf("it has generation %d instead of %d", v.History.Generation, want.Generation)
	case v.History.Lineage != want.Lineage && want.Lineage[0] != '0': // an inferred lineage is not stored, and can change
		return errors.New("it has been replaced by another directory")
	}
	return nil
}

// managedByTasks reports whether tasks have mounted a parent of a volume, and so may have deleted the volume on purpose.
func (s *Store) managedByTasks(at Location) bool {
	for key := path.Dir(s.groupKey(at)); key != "."; key = path.Dir(key) {
		if h, _ := s.groupRecord(key); h.Lineage != "" && s.compareGroupVolume(groupLocation(key), true) == nil {
			return true
		}
	}
	return false
}

// recordGroupVolume creates a volume if necessary, and records its history.
func (s *Store) recordGroupVolume(at Location) error {
	v, err := s.lookupGroupVolume(at)
	if errors.Is(err, ErrUnknown) {
		if err := s.createGroupVolume(at); err != nil {
			return err
		}
		v, err = s.lookupGroupVolume(at)
	}
	if err != nil && !errors.Is(err, ErrUnknown) { // a file or link in its place is left to the container's mount
		return err
	}
	s.setGroupRecord(at, v.History)
	return nil
}

func (s *Store) setGroupRecord(at Location, h lineage.Record) {
	s.mu.Lock()
	if old, ok := s.records.Groups[s.groupKey(at)]; !ok || old != h {
		s.records.Groups[s.groupKey(at)], s.dirty = h, true
	}
	s.mu.Unlock()
	s.saveOrWarn()
}

func (s *Store) createGroupVolume(at Location) error {
	parent, dir, err := makeParent(s.GroupDir(at.Group), at.Path)
	if err != nil {
		return err
	}
	defer parent.Close()
	if err := os.Mkdir(dir, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return parent.Sync()
}

// resetGroupRecords must precede the deletion or replacement of a location. It ignores directories inside a volume.
func (s *Store) resetGroupRecords(at Location) {
	if name, _ := SplitGroupPath(at.Path); at.Group == "" || name != at.Path {
		return
	}
	s.mu.Lock()
	s.records.Groups[s.groupKey(at)], s.dirty = lineage.Record{}, true
	for key := range s.records.Groups {
		if Within(key, s.groupKey(at)) {
			s.records.Groups[key] = lineage.Record{}
			delete(s.records.Placeholders, key)
			delete(s.records.Certain, key)
		}
	}
	s.mu.Unlock()
	s.saveOrWarn()
}

// IsEmptyPlaceholder reports whether a group volume exists only because readers have mounted it on this node.
func (s *Store) IsEmptyPlaceholder(at Location) bool {
	v, err := s.lookupGroupVolume(at)
	if err != nil || v.CopyID != "" || !s.isPlaceholder(at) {
		return false
	}
	found, err := s.hasFiles(at)
	return err == nil && !found
}
