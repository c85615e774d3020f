package image

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"uuid"

	"golang.org/x/sys/unix"

	"muster/isolate"
	"muster/isolate/lib/beneath"
)

// List returns all images, largest first.
func (s *Store) List() []Summary {
	s.mu.Lock()
	defer s.mu.Unlock()
	users := map[string]int{}
	for _, img := range s.catalog.Images {
		for _, chain := range img.Layers {
			users[chain]++
		}
	}
	out := []Summary{}
	for id, img := range s.catalog.Images {
		l := Summary{ID: id, Names: []string{}, Layers: len(img.Layers), Created: img.Made, Used: img.Used, Containers: []string{}}
		for name, n := range s.catalog.Names {
			if tag, _, pinned := strings.Cut(name, "@"); n.Image == id && (!pinned || s.catalog.Names[tag].Image != id) {
				l.Names = append(l.Names, name)
				// `service restart --pull` pulls only on the nodes that list the tag.
				if _, listed := s.catalog.Names[tag]; !listed && strings.Contains(filepath.Base(tag), ":") {
					l.Names = append(l.Names, tag)
				}
			}
		}
		for c, u := range s.uses {
			if slices.Contains(u.Images, id) {
				l.Containers = append(l.Containers, string(c))
			}
		}
		for n, size := range img.Sizes {
			if l.Size += size; users[img.Layers[n]] > 1 {
				l.Shared += size
			}
		}
		slices.Sort(l.Names)
		slices.Sort(l.Containers)
		out = append(out, l)
	}
	slices.SortFunc(out, func(a, b Summary) int { return cmp.Or(cmp.Compare(b.Size, a.Size), cmp.Compare(a.ID, b.ID)) })
	return out
}

// Prune removes all images that no container uses, and then all layers that belong to no image. It keeps the images
// that are listed in excluded or in the settings. Mesos: src/slave/containerizer/mesos/provisioner/docker/store.cpp,
// prune.
func (s *Store) Prune(ctx context.Context, excluded []string) error {
	stay, err := s.canonicalNames(append(slices.Clone(excluded), s.cfg.GC.Excluded...))
	if err != nil {
		return err
	}
	unlock, err := s.evictLock.lock(ctx, "")
	if err != nil {
		return err
	}
	defer unlock()
	return errors.Join(s.remove(ctx, s.unused(stay, true)), s.sweepBlobs(true, 0, nil))
}

// ErrInUse means that an image cannot be removed because a container uses it.
var ErrInUse = errors.New("a container is using it")

// Remove removes a name from the cache, and also its image if that has no other name. It reports whether the name was
// cached. It removes nothing if a container uses any digest of the name.
func (s *Store) Remove(ctx context.Context, text string) (found bool, err error) {
	names, err := s.canonicalNames([]string{text})
	if err != nil {
		return false, err
	}
	unlock, err := s.evictLock.lock(ctx, "")
	if err != nil {
		return false, err
	}
	defer unlock()
	var busy bool
	var unnamed []*Image
	err = s.updateCatalog(func(c *catalog) {
		inUse, removed := s.imagesInUse(), map[string]*Image{}
		for key, entry := range c.Names {
			if isKeyOf(key, names[0]) {
				found, busy = true, busy || inUse[entry.Image]
				removed[entry.Image] = c.Images[entry.Image]
			}
		}
		if busy {
			return
		}
		maps.DeleteFunc(c.Names, func(key string, _ nameEntry) bool { return isKeyOf(key, names[0]) })
		for _, other := range c.Names {
			delete(removed, other.Image)
		}
		unnamed = slices.Collect(maps.Values(removed))
	})
	if err == nil && len(unnamed) > 0 {
		err = errors.Join(s.remove(ctx, unnamed), s.sweepBlobs(true, 0, nil))
	}
	if err == nil && busy {
		err = fmt.Errorf("image %s: %w", text, ErrInUse)
	}
	return found, err
}

// canonicalNames converts image names to the form that the catalog uses.
func (s *Store) canonicalNames(texts []string) ([]string, error) {
	var out []string
	for _, text := range texts {
		ref, err := s.origin.parse(text, s.cfg.Insecure)
		if err != nil {
			return nil, err
		}
		out = append(out, ref.Name())
	}
	return out, nil
}

// unused returns the images that no container uses, least recently used first. Images that are retained for services
// and jobs are either listed last or left out, as the caller chooses.
func (s *Store) unused(stay []string, alsoRetained bool) []*Image {
	s.mu.Lock()
	defer s.mu.Unlock()
	busy := s.imagesInUse()
	for key, n := range s.catalog.Names {
		if slices.ContainsFunc(stay, func(name string) bool { return isKeyOf(key, name) }) {
			busy[n.Image] = true
		}
	}
	retained := map[string]int{} // 1 for retained images, so that they sort last
	for _, byWorkload := range []map[string][]string{s.catalog.Retained, s.prefetched} {
		for _, ids := range byWorkload {
			for _, id := range ids {
				retained[id] = 1
			}
		}
	}
	var out []*Image
	for id, img := range s.catalog.Images {
		if !busy[id] && (alsoRetained || retained[id] == 0) {
			out = append(out, img)
		}
	}
	slices.SortFunc(out, func(a, b *Image) int { return cmp.Or(retained[a.ID]-retained[b.ID], a.Used.Compare(b.Used)) })
	return out
}

// imagesInUse returns the IDs of the images that containers use or are about to use. The caller must hold mu.
func (s *Store) imagesInUse() map[string]bool {
	busy := map[string]bool{}
	for id := range s.pinned {
		busy[id] = true
	}
	for _, u := range s.uses {
		for _, id := range u.Images {
			busy[id] = true
		}
	}
	return busy
}

// remove deletes the given images from the catalog if they are still unused, and then deletes unreferenced layers.
//
// A crash can leave unreferenced layers, which the next removal deletes, or files in part/, which is emptied at
// startup. If the disk is full, writing the catalog is postponed until the next change. That is safe, because images
// with missing layers are dropped at startup.
func (s *Store) remove(ctx context.Context, images []*Image) error {
	removed := 0
	forget := func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		busy := s.imagesInUse()
		for _, img := range images {
			if !busy[img.ID] {
				s.dropImage(img.ID)
				removed++
			}
		}
		return writeJSON(s.path("catalog.json"), s.catalog)
	}
	if err := forget(); err != nil && !errors.Is(err, unix.ENOSPC) {
		return fmt.Errorf("images: %w", err)
	}
	layers, err := s.sweepLayers(ctx)
	if removed > 0 || layers > 0 {
		s.log.Info("unused images removed", "images", removed, "layers", layers)
	}
	return err
}

// sweepLayers removes the layers that belong to no image.
func (s *Store) sweepLayers(ctx context.Context) (n int, err error) {
	entries, err := os.ReadDir(s.path("layers"))
	if err != nil {
		return 0, fmt.Errorf("images: %w", err)
	}
	for _, e := range entries {
		if ctx.Err() != nil {
			return n, context.Cause(ctx)
		}
		aside, err := s.trashLayer(e.Name())
		if err == nil && aside != "" {
			n++
			err = os.RemoveAll(aside)
		}
		if err != nil {
			return n, fmt.Errorf("images: remove layer %s: %w", e.Name(), err)
		}
	}
	return n, nil
}

// trashLayer atomically moves a layer out of the store if it is neither referenced nor pinned. It returns the new path,
// or "" if the layer stays.
func (s *Store) trashLayer(dir string) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, img := range s.catalog.Images {
		for _, chain := range img.Layers {
			if filepath.Base(s.layerDir(chain)) == dir {
				return "", nil
			}
		}
	}
	for id := range s.pinned {
		if filepath.Base(s.layerDir(id)) == dir {
			return "", nil
		}
	}
	if s.mayBeMounted(dir) {
		return "", nil
	}
	aside := s.path("part", "gone-"+dir)
	if err := os.RemoveAll(aside); err != nil {
		return "", err
	}
	return aside, os.Rename(s.path("layers", dir), aside)
}

// Run periodically calls CollectGarbage until ctx is done.
func (s *Store) Run(ctx context.Context) error {
	tick := time.NewTicker(s.cfg.GC.Interval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			if err := s.CollectGarbage(ctx); err != nil && ctx.Err() == nil {
				s.log.Warn("failed to remove unused images", "err", err)
			}
		}
	}
}

// CollectGarbage applies Config.GC: it removes the images that are too old, and then evicts until the headroom is free.
func (s *Store) CollectGarbage(ctx context.Context) error {
	if err := s.removeExpired(ctx); err != nil {
		return err
	}
	var measureErr error
	err := s.Evict(ctx, func() bool {
		var full bool
		full, measureErr = s.diskFull()
		return !full
	})
	return errors.Join(err, measureErr)
}

// removeExpired removes the images that are older than GC.MaxAge, and abandoned blobs.
func (s *Store) removeExpired(ctx context.Context) error {
	stay, err := s.canonicalNames(s.cfg.GC.Excluded)
	if err != nil {
		return err
	}
	unlock, err := s.evictLock.lock(ctx, "")
	if err != nil {
		return err
	}
	defer unlock()
	if age := s.cfg.GC.MaxAge; age > 0 {
		old := slices.DeleteFunc(s.unused(stay, false), func(img *Image) bool { return time.Since(img.Used) <= age })
		if err := s.remove(ctx, old); err != nil {
			return err
		}
	}
	return s.sweepBlobs(true, abandonedAfter, nil)
}

// makeRoom frees size bytes of disk space by evicting unused images, least recently used first. If evicting all unused
// images would not free enough, it evicts none.
func (s *Store) makeRoom(ctx context.Context, size int64) (diskSpace, error) {
	left, err := s.availableSpace()
	if err != nil || left.has(size) {
		return left, err
	}
	stay, err := s.canonicalNames(s.cfg.GC.Excluded)
	if err != nil {
		return left, err
	}
	unlock, err := s.evictLock.lock(ctx, "")
	if err != nil {
		return left, err
	}
	defer unlock()
	if left, err = s.availableSpace(); err != nil || left.has(size) {
		return left, err
	}
	if err := s.sweepBlobs(false, 0, nil); err != nil { // only other nodes need the compressed layers
		return left, err
	}
	if left, err = s.availableSpace(); err != nil || left.has(size) {
		return left, err
	}
	unused, most := s.unused(stay, true), left.bytes
	for _, img := range unused {
		for _, n := range img.Sizes {
			most += n
		}
	}
	for len(unused) > 0 && most >= size && !left.has(size) {
		if err := s.remove(ctx, unused[:1]); err != nil {
			return left, err
		}
		if left, err = s.availableSpace(); err != nil {
			return left, err
		}
		unused = unused[1:]
	}
	if !left.has(size) {
		return left, noSpaceError{size, left}
	}
	return left, nil
}

// diskFull reports whether the free space or the free inodes are below GC.Headroom.
func (s *Store) diskFull() (bool, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(s.cfg.Dir, &st); err != nil {
		return false, fmt.Errorf("images: %w", err)
	}
	least := func(all uint64) float64 { return s.cfg.GC.Headroom * float64(all) }
	return float64(st.Bavail) < least(st.Blocks) || float64(st.Ffree) < least(st.Files), nil
}

// recordUse records that a container uses images. The caller must have pinned them.
func (s *Store) recordUse(id isolate.ID, workload string, images []string) error {
	dir := s.path("containers", string(id))
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := writeJSON(filepath.Join(dir, "use.json"), use{images, workload}); err != nil {
		return err
	}
	s.mu.Lock()
	s.uses[id] = use{images, workload}
	if slices.Equal(s.prefetched[workload], images) {
		delete(s.prefetched, workload)
	}
	s.mu.Unlock()
	return s.markUsed(workload, images, time.Now())
}

// imagesOf returns the images that were already recorded for a container.
func (s *Store) imagesOf(id isolate.ID) []*Image {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []*Image
	for _, image := range s.uses[id].Images {
		img := s.catalog.Images[image]
		if img == nil {
			return nil
		}
		out = append(out, img)
	}
	return out
}

// releaseContainer records that a container no longer uses its images. The container's writable layers can be large, so
// they are moved aside and deleted in the background.
func (s *Store) releaseContainer(id isolate.ID) error {
	if id == "" || filepath.Base(string(id)) != string(id) {
		return nil // not a valid container ID
	}
	dir := s.path("containers", string(id))
	if ok, err := exists(dir); !ok {
		return err
	}
	if err := s.writable.Release(id); err != nil {
		return err
	}
	aside := s.path("part", "left-"+uuid.New().String()) // rename without creating a directory, because the disk may be out of inodes
	if err := os.Rename(dir, aside); err != nil {
		return err
	}
	s.removals.Go(func() { s.removeScratch(aside) })
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.uses, id)
	return nil
}

// discardScratch removes a container's temporary writable layers, but leaves its images in use.
func (s *Store) discardScratch(id isolate.ID) error {
	dir := isolate.ScratchDir(s.cfg.Dir, id)
	if ok, err := exists(dir); !ok {
		return err
	}
	if err := s.writable.Release(id); err != nil {
		return err
	}
	aside := s.path("part", "left-"+uuid.New().String())
	if err := os.Rename(dir, aside); err != nil {
		return err
	}
	s.removals.Go(func() { s.removeScratch(aside) })
	return nil
}

// removeScratch removes the directory of a released container. Removals run one at a time. Those still pending when the
// store is closed are done by the next Open.
func (s *Store) removeScratch(aside string) {
	s.removing.Lock()
	defer s.removing.Unlock()
	if s.closed.Load() {
		return
	}
	if err := beneath.Remove(aside, aside); err != nil {
		s.log.Warn("failed to remove a container's writable layer; it will be removed at the next start", "directory", aside, "err", err)
	}
}
