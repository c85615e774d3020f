package volume

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"muster/isolate/diskquota"
	"muster/isolate/lib/durable"
	"muster/node/agent/trash"
	"muster/offers/extension/claimvolume"
)

// binPrefix begins the name of a bin in a directory whose other entries are named by users. The rest of the name is
// random. On a MOUNT disk, see also ownsBin.
const binPrefix = ".muster-trash-"

func (s *Store) binIn(dir string) string { return filepath.Join(dir, binPrefix+s.records.BinSuffix) }

// TrashDirs returns the directories that may hold the node's trash.
func (s *Store) TrashDirs() (bins []string) {
	s.mu.Lock()
	disks := append(slices.Collect(maps.Keys(s.disks)), s.defaultDisk())
	s.mu.Unlock()
	slices.Sort(disks)
	for _, disk := range slices.Compact(disks) {
		if s.isMountDisk(disk) {
			if s.ownsBin(disk) {
				bins = append(bins, s.binIn(disk))
			}
			continue
		}
		bins = append(bins, filepath.Join(disk, "trash"))
		roles, _ := os.ReadDir(filepath.Join(disk, "roles")) // Check reports a disk that cannot be read
		for _, role := range roles {
			bins = append(bins, s.binIn(filepath.Join(disk, "roles", role.Name())))
		}
	}
	return append(bins, s.groupBin())
}

// CanFill reports whether volumes can fill the disk of a bin. It is false only for a MOUNT disk without a volume.
func (s *Store) CanFill(bin string) bool {
	return !s.isMountDisk(filepath.Dir(bin)) || s.containing(bin) != nil
}

func (s *Store) isMountDisk(dir string) bool {
	for _, r := range s.cfg.Resources.Proto() {
		if source := r.GetDisk().GetSource(); source.GetMount() != nil && mountRoot(source) == dir {
			return true
		}
	}
	return false
}

// Destroy moves a volume's data to the trash. It refuses to do so if the directory at the volume's path is no longer
// the recorded directory. The call is idempotent.
func (s *Store) Destroy(v Volume) error {
	if claimvolume.IsRelease(v.Resource) {
		return s.release(v)
	}
	if err := s.CheckDestroy(v); err != nil { // a volume that stays needs its journal
		return err
	}
	defer s.detachCopy(v, true)()
	e := s.track(v)
	e.busy.Lock()
	defer e.busy.Unlock()
	if err := s.checkDestroy(e); err != nil {
		return err
	}
	v.History, e.emptied = s.recordedHistory(v), v.WholeDisk
	defer s.saveOrWarn()
	dir := v.DataDir()
	empty, err := isEmpty(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil && !v.WholeDisk {
		err = diskquota.Release(v.Dir) // the files keep their project, so the limit applies again after an undelete
	}
	switch {
	case err != nil:
	case !empty || (v.History.Generation > 0 && !s.isVacant(v)):
		_, err = s.discard(v, dir, v.Location())
	case dir != v.Disk:
		err = errors.Join(os.Remove(dir), durable.SyncDir(filepath.Dir(dir)))
	}
	return named("destroy volume", err)
}

// discard moves dir, which is at a location in the volume v, to the trash.
func (s *Store) discard(v Volume, dir string, at Location) (_ trash.Entry, err error) {
	item := trash.Item{Location: at, History: v.History, WholeDisk: v.WholeDisk && dir == v.Disk}
	if at.Group != "" {
		s.resetGroupRecords(at)
		return s.Trash.Put(s.groupBin(), dir, "", item)
	}
	item.Incomplete = errors.Is(s.checkComplete(v), ErrIncomplete)
	if item.Resource, err = (proto.MarshalOptions{AllowPartial: true}).Marshal(v.Resource); err != nil {
		return trash.Entry{}, err
	}
	if v.WholeDisk {
		s.saveBinSuffix()
		if err := s.claimBin(v.Disk); err != nil {
			return trash.Entry{}, err
		}
		return s.Trash.Put(s.binIn(v.Dir), dir, "", item)
	}
	e, err := s.Trash.Put(filepath.Join(v.Disk, "trash"), dir, "", item)
	if errors.Is(err, unix.EXDEV) { // an operator has mounted a disk for the role
		return s.Trash.Put(s.binIn(filepath.Dir(v.Dir)), dir, "", item)
	}
	return e, err
}

func checkUndeletable(e trash.Entry) error {
	if e.Incomplete {
		return fmt.Errorf("%w, so it cannot be undeleted: its files are in %s", ErrIncomplete, e.Data())
	}
	return nil
}

// Undelete moves a destroyed volume back from the trash. It then calls commit, which must add the volume to the agent's
// resources durably.
func (s *Store) Undelete(v Volume, from trash.Entry, commit func() error) error {
	if err := checkUndeletable(from); err != nil {
		return err
	}
	if err := s.checkDisk(v.Disk); err != nil {
		return s.withAdvice(err, v.Disk)
	}
	if err := os.MkdirAll(filepath.Dir(v.Dir), 0o755); err != nil {
		return err
	}
	if err := s.chooseUndeletedLayout(v, from); err != nil {
		return err
	}
	if v.WholeDisk { // an interrupted undelete must find its entry again
		if err := s.recordBinClaim(v.Disk); err != nil {
			return err
		}
	}
	err := s.Trash.Restore(from, v.DataDir(), func() error {
		err := s.restamp(v)
		if err == nil {
			err = s.writeHistory(v, from.History)
		}
		if err == nil {
			err = s.save()
		}
		if s.track(v); err == nil {
			err = commit()
		}
		if err != nil {
			s.DropRecord(v)
			return fmt.Errorf("%w: %w", err, trash.ErrRestoring)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return s.releaseBin(v)
}

// FinishUndelete drops the entry of a volume whose Undelete was interrupted after the commit. v comes from Locate.
func (s *Store) FinishUndelete(v Volume, from trash.Entry) error {
	if err := s.Trash.Restore(from, v.Dir, func() error { return nil }); err != nil {
		return err
	}
	return s.releaseBin(v)
}
