package image

import (
	"context"
	"slices"

	"muster/isolate"
	"muster/isolate/image/blob"
)

// UnusedBytes returns the size of the layers and blobs that only unused images have. Retained and excluded images are
// not unused, and held blobs are not counted.
func (s *Store) UnusedBytes() (bytes int64) {
	stay, err := s.canonicalNames(s.cfg.GC.Excluded)
	if err != nil {
		return 0 // Evict removes nothing, and returns this error
	}
	unused := map[string]bool{}
	for _, img := range s.unused(stay, false) {
		unused[img.ID] = true
	}
	layers, kept := map[string]int64{}, map[string]bool{}
	s.mu.Lock()
	for id, img := range s.catalog.Images {
		for n, size := range img.Sizes {
			chain := img.Layers[n]
			layers[chain], kept[chain] = size, kept[chain] || !unused[id]
		}
	}
	blobs := s.blobsOf(func(id string) bool { return unused[id] })
	for k := range s.blobsOf(func(id string) bool { return !unused[id] }) {
		delete(blobs, k)
	}
	for _, r := range s.catalog.Held {
		delete(blobs, r.Key())
	}
	s.mu.Unlock()
	for chain, size := range layers {
		if !kept[chain] {
			bytes += size
		}
	}
	for k := range blobs {
		bytes += s.blobs.Size(k)
	}
	return bytes
}

// blobsOf returns the blobs of the selected images. The caller must hold mu.
func (s *Store) blobsOf(selects func(id string) bool) map[blob.Key]bool {
	keys := map[blob.Key]bool{}
	for _, n := range s.catalog.Names {
		if !selects(n.Image) {
			continue
		}
		if n.Source != nil {
			keys[n.Source.Index.Key()] = true
		}
		for _, k := range n.Blobs {
			keys[k] = true
		}
	}
	return keys
}

// Evict frees space until enough returns true. It removes the unused images, least recently used first, and then the
// compressed layers of the others, which only other nodes need. It keeps retained images and held blobs.
func (s *Store) Evict(ctx context.Context, enough func() bool) error {
	return s.evict(ctx, false, enough)
}

// EvictRetained is like Evict, but also removes the images that are retained for services and jobs.
func (s *Store) EvictRetained(ctx context.Context, enough func() bool) error {
	return s.evict(ctx, true, enough)
}

func (s *Store) evict(ctx context.Context, alsoRetained bool, enough func() bool) error {
	stay, err := s.canonicalNames(s.cfg.GC.Excluded)
	if err != nil {
		return err
	}
	unlock, err := s.evictLock.lock(ctx, "")
	if err != nil {
		return err
	}
	defer unlock()
	for _, img := range s.unused(stay, alsoRetained) {
		if enough() {
			return nil
		}
		s.mu.Lock()
		blobs := s.blobsOf(func(id string) bool { return id == img.ID })
		s.mu.Unlock()
		if err := s.remove(ctx, []*Image{img}); err != nil {
			return err
		}
		if err := s.sweepBlobs(true, abandonedAfter, blobs); err != nil {
			return err
		}
	}
	if enough() {
		return nil
	}
	s.mu.Lock()
	blobs := s.blobsOf(func(string) bool { return true })
	s.mu.Unlock()
	return s.sweepBlobs(false, recentlyWritten, blobs)
}

// evictForAllocation evicts unused images if that makes a container's disk allocation and volumes fit, because it may
// fill them faster than the node frees space. The container's own images must be in use by now.
func (s *Store) evictForAllocation(ctx context.Context, spec *isolate.Spec) error {
	var size int64
	for _, r := range spec.Resources.Proto() {
		if r.GetName() == "disk" && r.GetDisk().GetSource() == nil {
			size += int64(r.GetScalar().GetValue() * (1 << 20))
		}
	}
	if size == 0 {
		return nil
	}
	left, err := s.availableSpace()
	if err != nil || left.bytes >= size || left.bytes+s.UnusedBytes() < size {
		return err
	}
	return s.Evict(ctx, func() bool {
		left, err := s.availableSpace()
		return err != nil || left.bytes >= size
	})
}

// markPrefetched retains the images of a workload's next version, whose update stops the old instance first. If the
// workload has no container here, as on the node of its standby copy, they replace its retained images durably.
func (s *Store) markPrefetched(workload string, images []string) error {
	s.mu.Lock()
	delete(s.prefetched, workload)
	changed, running := workload != "" && !slices.Equal(s.catalog.Retained[workload], images), false
	for _, u := range s.uses {
		running = running || u.Workload == workload
	}
	if changed && running {
		s.prefetched[workload] = images
	}
	s.mu.Unlock()
	if !changed || running {
		return nil
	}
	return s.updateCatalog(func(c *catalog) { c.retain(workload, images, s.uses) })
}
