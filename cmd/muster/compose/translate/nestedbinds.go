package translate

import (
	"iter"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"muster/cmd/muster/compose/storage"
)

// findBind returns the existing volume that contains the source of a bind mount, or nil. If several do, it prefers the
// one that is mounted, and then the innermost.
func (s *service) findBind(m mount) (found *storage.Volume, subpath string) {
	mounted, mountedPath := s.Storage.VolumeMountedAt(s.ID, m.target)
	for dir, below := range enclosingDirs(m.source.Name) {
		v := s.Storage.Claim(storage.Query{
			Kind: storage.Bind, Name: dir, Dir: BindPrefix + slug(dir), Mounted: mounted,
		})
		if v != nil && (found == nil || v == mounted && below == mountedPath) {
			found, subpath = v, below
		}
	}
	// The Compose file may have moved to another directory.
	for dir, below := range enclosingDirs(m.source.Name) {
		for _, v := range s.Storage.Volumes {
			if found == nil && v.LocalPath == filepath.Join(s.Project.WorkingDir, dir) {
				v.Sources = slices.Insert(v.Sources, 0, storage.Source{Kind: storage.Bind, Name: dir})
				return v, below
			}
		}
	}
	return found, subpath
}

// enclosingDirs yields a relative path and its parents, each with the rest of the path.
func enclosingDirs(name string) iter.Seq2[string, string] {
	return func(yield func(dir, below string) bool) {
		for dir, below := name, ""; yield(dir, below) && dir != "." && path.Base(dir) != ".."; {
			dir, below = path.Dir(dir), path.Join(path.Base(dir), below)
		}
	}
}

// bindBelow returns the path of one bind mount's source within another's.
func bindBelow(inner, outer storage.Source) (subpath string, ok bool) {
	subpath, ok = strings.CutPrefix(inner.Name, outer.Name+"/")
	ok = ok || outer.Name == "." && inner.Name != "."
	return subpath, ok && inner.Kind == storage.Bind && outer.Kind == storage.Bind && filepath.IsLocal(subpath)
}

// nestBinds makes ./data/db a directory in the volume of ./data, if both are new.
func (t *translator) nestBinds() {
	for _, outer := range t.volumes {
		for _, inner := range t.volumes {
			if subpath, ok := bindBelow(inner.source, outer.source); ok && inner.stored == nil &&
				(inner.imported == nil || outer.imported != nil) {
				t.redirect(inner, outer, subpath)
			}
		}
	}
}

// redirect replaces a volume with a directory of another one in all mounts.
func (t *translator) redirect(inner, outer *volume, subpath string) {
	for _, s := range t.services {
		for i := range s.mounts {
			if m := &s.mounts[i]; m.volume == inner {
				m.volume, m.subpath = outer, path.Join(subpath, m.subpath)
			}
		}
	}
	for _, s := range take(&inner.users) {
		outer.users = appendNew(outer.users, s)
	}
}

// innerBinds returns the outermost existing volumes whose sources lie within that of outer.
func (t *translator) innerBinds(outer *volume) []*storage.Volume {
	return slices.DeleteFunc(slices.Clone(t.Storage.Volumes), func(v *storage.Volume) bool {
		_, inside := bindBelow(v.Source(), outer.source)
		return !inside || v.IsFile() || slices.ContainsFunc(t.Storage.Volumes, func(between *storage.Volume) bool {
			_, ok := bindBelow(v.Source(), between.Source())
			return ok
		})
	})
}

// absorbBinds moves the existing volume of ./data/db into the volume of ./data, if that is new.
func (t *translator) absorbBinds() {
	for _, outer := range t.volumes {
		inners := t.innerBinds(outer)
		if outer.stored != nil || outer.imported != nil || len(outer.users) == 0 || len(inners) == 0 {
			continue
		}
		at := storage.Location{Path: path.Join(GroupVolumeDir, outer.dir)}
		outer.stored = t.Storage.Create(outer.source, storage.Shared, at)
		t.out.NewVolumes = append(t.out.NewVolumes, outer.stored)
		for _, stored := range inners {
			subpath, _ := bindBelow(stored.Source(), outer.source)
			if err := t.Storage.MoveIntoShared(stored, outer.stored, subpath); err != nil {
				t.fail(outer.key, "the %s would lack the data of %s, which cannot be moved into it: %v",
					outer.source, stored.Source().Name, err)
				continue
			}
			t.redirect(t.useVolume(volume{stored: stored}), outer, subpath)
		}
	}
}

// checkHiddenBinds rejects a mount that gets the local files of a directory, while a part of that directory has its
// data in another volume. A backup of that mount would lack the data. All volumes must have been placed.
func (s *service) checkHiddenBinds() {
	for _, m := range s.mounts {
		getsLocalFiles := m.config != "" || (m.volume != nil && m.volume.imported != nil)
		if !getsLocalFiles {
			continue
		}
		for _, inner := range s.Storage.Volumes {
			_, inside := bindBelow(inner.Source(), m.source)
			mountsInner := func(other mount) bool { return other.volume != nil && other.volume.stored == inner }
			if inside && !inner.IsFile() && !slices.ContainsFunc(s.mounts, mountsInner) {
				s.failAt("volumes", "%s would have the local files of %s, but not the data of the %s: mount that too, "+
					"or mount a directory that does not contain it", m.target, m.source.Name, inner.Source())
			}
		}
	}
}
