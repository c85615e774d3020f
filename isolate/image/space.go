package image

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/dustin/go-humanize"
	"golang.org/x/sys/unix"
)

// noSpaceError means that data does not fit on the disk, even without the unused images.
type noSpaceError struct {
	size int64
	left diskSpace
}

func (e noSpaceError) Unwrap() error { return unix.ENOSPC }

// MissingBytes returns how much more space is needed at least, or 0 if inodes are missing. The agent deletes no other
// data for an image that would still not fit.
func (e noSpaceError) MissingBytes() int64 {
	if e.left.files <= 0 {
		return 0
	}
	return e.size - e.left.bytes
}

func (e noSpaceError) Error() string {
	if e.left.files <= 0 {
		return "not enough disk space for the image: too few inodes are free"
	}
	return "not enough disk space for the image: it needs at least " +
		humanize.IBytes(uint64(e.size-e.left.bytes)) + " more"
}

// spaceNeed is the free space that the next download of an image requires.
type spaceNeed struct {
	Bytes, Files int64
	Recorded     time.Time
}

// loadSpaceNeeded restores the last week's records of images that are still missing.
func (s *Store) loadSpaceNeeded() {
	if err := readJSON(s.path("space.json"), &s.spaceNeeded); err != nil {
		s.log.Warn("failed to read which images did not fit on the disk", "err", err)
	}
	maps.DeleteFunc(s.spaceNeeded, func(_ string, n spaceNeed) bool { return time.Since(n.Recorded) > 7*24*time.Hour })
	for _, entry := range s.catalog.Names {
		delete(s.spaceNeeded, entry.Manifest)
	}
}

// spaceKey identifies the image in Store.spaceNeeded. Chain IDs would let an image that falsely claims the layers of
// another one block its download.
func (p *pull) spaceKey() string { return p.source.manifest }

// blobSizes returns the size of the largest missing layer's blob, and the bytes of these blobs that are on the disk.
func (p *pull) blobSizes() (largest, stored int64) {
	for _, n := range p.missing {
		if p.source.remote {
			largest, stored = max(largest, p.layerBlob(n).Size), stored+p.store.blobs.StoredBytes(p.layerBlob(n))
		}
	}
	return largest, stored
}

// checkSpace frees the space that the missing layers are known to need. Manifests have only the compressed sizes. A
// layer is at least that large when unpacked, and its blob stays on the disk until then.
func (p *pull) checkSpace(ctx context.Context) error {
	s := p.store
	s.mu.Lock()
	known := s.spaceNeeded[p.spaceKey()]
	s.mu.Unlock()
	if p.onTransfer != nil { // a user's pull tries again, because another process may have filled the disk only briefly
		known = spaceNeed{}
	}
	largest, stored := p.blobSizes()
	left, err := s.makeRoom(ctx, max(p.total+largest, known.Bytes)-stored)
	if err == nil && left.files < known.Files {
		return noSpaceError{}
	}
	return err
}

// spaceFinder returns the space that a layer may use, or an error if that is less than size bytes.
type spaceFinder func(ctx context.Context, size int64) (diskSpace, error)

// findSpareSpace is the spaceFinder for unverified data, which must not cause evictions. It leaves space for the
// pull's downloads, and the headroom below which images are garbage-collected.
func (p *pull) findSpareSpace(_ context.Context, size int64) (diskSpace, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(p.store.cfg.Dir, &st); err != nil {
		return diskSpace{}, err
	}
	left, headroom := diskSpaceOf(&st), p.store.cfg.GC.Headroom
	left.bytes -= int64(headroom*float64(left.disk)) + p.total
	left.files -= int64(headroom * float64(st.Files))
	if !left.has(size) {
		return left, noSpaceError{size, left}
	}
	return left, nil
}

// handleFullDisk returns the error to report for a pull that did not fit. If the pull had started, it records that the
// next one needs more space than this one had.
func (p *pull) handleFullDisk(ctx context.Context, cause error) error {
	s := p.store
	cause = fmt.Errorf("%w; the download waits for more free space in %s", cause, s.cfg.Dir)
	if !p.started {
		return cause
	}
	// Remove the unpacked layers now, because their later removal would look like new space.
	unlock, err := s.evictLock.lock(ctx, "")
	if err != nil {
		return errors.Join(cause, err)
	}
	defer unlock()
	_, sweepErr := s.sweepLayers(ctx)
	left, err := s.availableSpace()
	if err != nil {
		return errors.Join(cause, sweepErr, err)
	}
	_, stored := p.blobSizes()
	short, measured := errors.AsType[noSpaceError](cause)
	// Require at least a tenth more, so that small changes of the free space do not cause downloads.
	had := left.bytes + stored
	needed := diskSpace{bytes: had + max(had/10, short.size-short.left.bytes)}
	if measured && short.left.files <= 0 {
		needed = diskSpace{files: left.files + left.files/10 + 1}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.spaceNeeded[p.spaceKey()] = spaceNeed{needed.bytes, needed.files, time.Now()}
	return errors.Join(cause, sweepErr, writeJSON(s.path("space.json"), s.spaceNeeded))
}
