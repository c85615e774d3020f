package volume

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"

	"muster/isolate/diskquota"
	"muster/isolate/lib/beneath"
	"muster/isolate/lib/durable"
	"muster/isolate/volume/lineage"
	"muster/node/agent/trash"
)

// Location names a persistent volume, a group volume, or a directory in either.
type Location = trash.Location

var (
	// ErrLocation means that a Location is malformed.
	ErrLocation = errors.New("invalid volume location")
	// ErrInUse means that a task has the data mounted, or is about to.
	ErrInUse = errors.New("the volume is in use")
	// ErrChanged means that a volume has another history than a request names.
	ErrChanged = errors.New("the volume has changed since it was listed")
)

// Location returns the location of a persistent volume.
func (v Volume) Location() Location {
	role, id, _ := strings.Cut(v.Key, "\x00")
	return Location{Role: role, ID: id}
}

// CheckLocation returns ErrLocation unless a location is in canonical form, and therefore stays within its owner's data.
func CheckLocation(at Location) error {
	isGroup := at.Group != ""
	switch {
	case isGroup == (at.Role+at.ID != ""):
		return fmt.Errorf("%w: expected either group, or role and id", ErrLocation)
	case isGroup && (!path.IsAbs(at.Group) || path.Clean(at.Group) != at.Group || strings.Contains(at.Group, "_")):
		return fmt.Errorf("%w: group: got %q, expected an ID such as /shop", ErrLocation, at.Group)
	case !isGroup && at.Path == "":
	case !filepath.IsLocal(at.Path) || path.Clean(at.Path) != at.Path || at.Path == ".":
		return fmt.Errorf("%w: path: got %q, expected a relative path such as uploads/images", ErrLocation, at.Path)
	}
	return nil
}

// Locate returns the volume that contains a location, with its history.
func (s *Store) Locate(at Location) (Volume, error) {
	if s.cfg.Suspended {
		return Volume{}, errSuspended
	}
	if err := CheckLocation(at); err != nil {
		return Volume{}, err
	}
	if at.Group != "" {
		return s.lookupGroupVolume(at)
	}
	return s.Lookup(at.Role, at.ID)
}

// Delete moves a group volume, or a directory in any volume, to the trash. No task may use it. The volume must have the
// expected generation, and the expected lineage unless that is "".
func (s *Store) Delete(at Location, expected lineage.Record) (none trash.Entry, _ error) {
	v, err := s.Locate(at)
	h, root := v.History, v.Dir
	switch {
	case err != nil:
		return none, err
	case at.Path == "":
		return none, fmt.Errorf("%w: path is empty: delete a whole persistent volume with `muster service wipe` or "+
			"`muster volume destroy`", ErrLocation)
	case v.WholeDisk:
		return none, fmt.Errorf("%s is a whole disk, which has no trash for a directory: delete the volume", at.ID)
	case h.Generation != expected.Generation || expected.Lineage != "" && h.Lineage != expected.Lineage:
		return none, fmt.Errorf("%w: %s has lineage %s and generation %d", ErrChanged, h.ID, h.Lineage, h.Generation)
	case at.Group != "":
		root = v.Disk
	}
	parent, dir, err := openParent(root, at.Path)
	var info os.FileInfo
	if err == nil {
		defer parent.Close()
		info, err = os.Lstat(dir)
	}
	if isNoDirectory(err) || err == nil && !info.IsDir() {
		return none, fmt.Errorf("%w: %s has no directory %q", ErrUnknown, h.ID, at.Path)
	} else if err != nil {
		return none, err
	}
	e, err := s.discard(v, dir, at)
	if err == nil && e.Name() != "" {
		if err := diskquota.Transfer(e.Data(), filepath.Dir(e.Data())); err != nil {
			s.cfg.Log.Warn("deleted files count against their volume's quota until they are erased", "err", err)
		}
	}
	return e, err
}

// UndeleteDirectory undoes Delete. No task may use the entry's location.
func (s *Store) UndeleteDirectory(e trash.Entry) error {
	if err := CheckLocation(e.Location); err != nil {
		return err
	}
	if err := checkUndeletable(e); err != nil {
		return err
	}
	root := s.GroupDir(e.Group)
	if e.Group == "" {
		v, err := s.Locate(e.Location)
		if err != nil {
			return fmt.Errorf("%w: undelete the directory's volume first", err)
		}
		root = v.Dir
	}
	parent, dir, err := makeParent(root, e.Path)
	if err != nil {
		return err
	}
	defer parent.Close()
	if err = diskquota.Transfer(e.Data(), root); err == nil {
		s.resetGroupRecords(e.Location)
		err = s.Trash.Restore(e, dir, func() error { return restoreGroupHistory(e, dir) })
	}
	if err != nil {
		return errors.Join(err, diskquota.Transfer(e.Data(), filepath.Dir(e.Data())))
	}
	return nil
}

// openParent opens the parent of a path below root. It also returns a name for the path that no task can redirect with
// a symbolic link, and that is valid while the parent is open.
func openParent(root, below string) (parent *os.File, name string, err error) {
	if parent, err = beneath.Open(root, filepath.Join(root, path.Dir(below))); err != nil {
		return nil, "", err
	}
	return parent, filepath.Join(beneath.Name(parent), path.Base(below)), nil
}

// makeParent is like openParent, but creates missing directories.
func makeParent(root, below string) (parent *os.File, name string, err error) {
	if err := errors.Join(os.MkdirAll(root, 0o700), durable.SyncDir(filepath.Dir(root))); err != nil {
		return nil, "", err
	}
	r, err := os.OpenRoot(root)
	if err != nil {
		return nil, "", err
	}
	defer r.Close()
	if err := errors.Join(r.MkdirAll(path.Dir(below), 0o755), durable.SyncDir(root)); err != nil {
		return nil, "", err
	}
	return openParent(root, below)
}
