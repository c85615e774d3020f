package volumes

import (
	"context"
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"muster/node/agent/trash"
	"muster/node/agent/volume"
	"muster/node/volumes/mirror"
	"muster/node/volumes/tree"
	"muster/node/volumes/wire"
)

// A first pass starts from a local copy of a seed: a volume with an earlier state of the same data. The seed is only
// read, because it may have writes that no other volume has. Its state does not matter, because the pass compares all
// data afterwards.

// seedAndFill copies a call's seeds, and then calls fill. If the data that the source no longer has leaves no room for
// the rest, the next pass starts with empty volumes.
func (s *Server) seedAndFill(
	ctx context.Context, c *call, target *mirror.Target, fill func(context.Context) error,
) error {
	key := c.volumes[0].Key
	if _, tried := s.seeded.Load(key); !tried && len(c.Seeds) > 0 {
		copying := c.progress.Load()
		c.report(func() wire.Progress { return wire.Progress{Step: "reading an earlier copy on the node"} })
		found, err := s.copySeeds(ctx, c, target)
		if c.progress.Store(copying); ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if s.seeded.Store(key, found); err != nil {
			s.cfg.Log.Warn("failed to reuse an earlier copy; transferring the rest", "volume_id", c.Volumes[0].ID, "err", err)
		}
	}
	err := fill(ctx)
	if err != nil && !lacksSpace(err) {
		return err
	}
	if hadSeed := s.seeded.CompareAndSwap(key, true, false); err == nil || !hadSeed {
		return err
	}
	err = errors.New("the disk has no room for the data of the earlier copy, so the transfer starts over without it")
	for _, r := range target.Replicas {
		err = errors.Join(err, tree.Writer{Root: r.Root}.Clear())
	}
	return err
}

func lacksSpace(err error) bool {
	return errors.Is(err, errNoHeadroom) || errors.Is(err, errReserveReached) || errors.Is(err, unix.ENOSPC) ||
		errors.Is(err, unix.EDQUOT)
}

func (s *Server) copySeeds(ctx context.Context, c *call, target *mirror.Target) (found bool, err error) {
	for n, usage := range target.SourceUsage() {
		seed, openErr := s.openSeed(c, n)
		if err = errors.Join(err, openErr); seed == nil {
			continue
		}
		copier := seedCopier{Replica: target.Replicas[n], bytes: 2*usage + seedSlack, names: maxSeedNames}
		err = errors.Join(err, tree.Walk(ctx, seed, func(e *tree.WalkEntry) error { return copier.copyEntry(ctx, e) }))
		found = true
		seed.Close()
	}
	return found, err
}

// openSeed returns the first seed for a call's nth volume that has its lineage, or nil. The source learns the names and
// hashes of the seed's files, so it must not get other data.
func (s *Server) openSeed(c *call, n int) (_ *os.File, err error) {
	for _, seed := range c.Seeds {
		if seed.Path != c.Volumes[n].Path || n >= len(c.Lineages) || c.Lineages[n] == "" {
			continue
		}
		if v, err := s.cfg.Agent.Volume(seed.Role, seed.ID); err == nil && v.History.Lineage == c.Lineages[n] {
			return openVolume(v)
		}
		deleted, listErr := s.cfg.Agent.DeletedVolumes()
		for _, e := range deleted {
			if isSeed(e, seed) && e.History.Lineage == c.Lineages[n] {
				return openDirectory(e.Data())
			}
		}
		err = listErr
	}
	return nil, err
}

// The source rejects the index of a copy that is far larger than its own data. Sizes are in bytes.
const (
	seedSlack    = 1 << 30
	maxSeedNames = 128 << 20 // for the entries in the index
	seedNameCost = 64
	seedChunk    = 16 << 20
)

var errSeedSize = errors.New("the earlier copy has too much data, or too many files")

// seedCopier adds a seed's directories and regular files to a replica. It keeps what an interrupted pass has written.
type seedCopier struct {
	*mirror.Replica
	bytes, names int64 // the remaining limits
}

func (s *seedCopier) copyEntry(ctx context.Context, e *tree.WalkEntry) error {
	if e.Type() != unix.S_IFDIR && e.Type() != unix.S_IFREG {
		return nil
	}
	s.bytes, s.names = s.bytes-min(e.Allocated, e.Size), s.names-seedNameCost-int64(len(e.Path))
	if s.bytes < 0 || s.names < 0 {
		return errSeedSize
	}
	w := tree.Writer{Root: s.Root}
	if err := errors.Join(s.Admit(&e.Entry), s.CheckSpace(1)); err != nil {
		return err
	}
	if err := w.Create(&e.Entry); err != nil {
		return err
	}
	if e.Size > 0 {
		if err := s.copyContent(ctx, e); err != nil {
			return err
		}
	}
	_, err := w.SetMetadata(&e.Entry)
	return err
}

// copyContent continues at the end of the replica's file, and leaves out holes. io.CopyN uses copy_file_range, with
// which XFS and Btrfs share the blocks.
func (s *seedCopier) copyContent(ctx context.Context, e *tree.WalkEntry) (err error) {
	to, err := tree.Writer{Root: s.Root}.Open(e.Path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, to.Close()) }()
	offset, err := to.Seek(0, io.SeekEnd)
	if err != nil || offset >= e.Size {
		return err
	}
	from, err := e.Open()
	if err != nil {
		return err
	}
	defer from.Close()
	for offset < e.Size {
		if offset, err = from.Seek(offset, unix.SEEK_DATA); errors.Is(err, unix.ENXIO) {
			break
		} else if err != nil {
			return err
		}
		end, err := from.Seek(offset, unix.SEEK_HOLE)
		length := min(end-offset, seedChunk)
		_, fromErr := from.Seek(offset, io.SeekStart)
		_, toErr := to.Seek(offset, io.SeekStart)
		if err := errors.Join(err, fromErr, toErr, s.CheckSpace(length), context.Cause(ctx)); err != nil {
			return err
		}
		if _, err := io.CopyN(to, from, length); err != nil {
			return err
		}
		offset += length
	}
	return to.Truncate(e.Size)
}

// isSeed reports whether an entry of the trash has all the data of a seed.
func isSeed(e trash.Entry, seed wire.Volume) bool {
	if seed.Role == "" {
		return e.Group != "" && e.Location == volume.DiscardedLocation(seed.ID)
	}
	return e.Role == seed.Role && e.ID == seed.ID && e.Path == ""
}
