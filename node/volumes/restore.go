package volumes

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"muster/isolate/volume/lineage"
	"muster/node/agent/volume"
	"muster/node/volumes/archive"
	"muster/node/volumes/backups"
	"muster/node/volumes/tree"
	"muster/node/volumes/wire"
)

// serveRestore fills new volumes from an archive. The volumes of the running instance are not involved.
func (s *Server) serveRestore(ctx context.Context, c *call) (result wire.Result, err error) {
	if c.SizePercent > 0 { // the quota and restoreLimit follow the declared size
		for n, v := range c.volumes {
			c.volumes[n].Size = v.Size * 100 / int64(c.SizePercent)
		}
	}
	end, err := s.beginWriting(ctx, c)
	if err != nil {
		return result, err
	}
	defer end()
	unlock, err := s.lockCopy(ctx, c) // a deletion or a launch cancels the restore, and waits for it
	if err != nil {
		return result, err
	}
	defer unlock()
	c.report(func() wire.Progress { return wire.Progress{} })

	for _, root := range c.roots {
		if err := volume.BeginExtraction(root); err != nil {
			return result, err
		}
	}
	var lineage string
	result, err = s.fill(ctx, c, func(lineages []string) error {
		for n, v := range c.Volumes {
			lineages[n] = backups.BranchLineage(lineages[n], v.ID)
		}
		lineage = backups.CombineLineages(lineages)
		return s.inheritLineages(c, lineages)
	})
	if err != nil {
		return result, err
	}
	for _, root := range c.roots {
		if err := volume.FinishExtraction(root); err != nil {
			return result, err
		}
	}
	result.Lineage = lineage
	return result, nil
}

// eraseExtraction empties a volume whose restore was cut short by a crash, so that its files do not fill the trash.
func eraseExtraction(v volume.Volume) error {
	if !errors.Is(volume.CheckComplete(v.DataDir(), v.History.Generation), volume.ErrExtracting) {
		return nil
	}
	root, err := openDirectory(v.DataDir())
	if err != nil {
		return err
	}
	defer root.Close()
	return tree.Writer{Root: root}.Clear()
}

// fill extracts and syncs a call's archive into directories that no task has used. It passes their lineages to inherit.
func (s *Server) fill(ctx context.Context, c *call, inherit func([]string) error) (result wire.Result, err error) {
	source := &sourceReader{Reader: c.in}
	if c.Store != nil {
		from, err := s.openPlace(c.Store, false)
		if err != nil {
			return result, err
		}
		defer from.Close()
		content, location, err := from.openBackup(ctx, c.Service, c.Index)
		if err != nil {
			return result, err
		}
		defer content.Close()
		source.Reader, result.Location = content, location
	}
	if err := c.clear(); err != nil { // an earlier attempt may have left data
		return result, err
	}
	m, err := s.extract(ctx, c, source)
	if err != nil { // another attempt starts over, so nothing can use the partial data
		if err := c.clear(); err != nil {
			s.cfg.Log.Warn("failed to erase an unfinished restore", "service", c.Service, "err", err)
		}
	}
	switch {
	case source.err != nil || ctx.Err() != nil:
		return result, fmt.Errorf("read the archive: %w", errors.Join(source.err, context.Cause(ctx)))
	case errors.Is(err, archive.ErrBusy):
		return result, err
	case err != nil:
		return result, permanent(errors.New(strings.ReplaceAll(err.Error(), "\n", ": ")))
	}
	lineages, err := c.lineagesIn(m)
	if err == nil {
		err = inherit(lineages)
	}
	if err != nil {
		return result, err
	}
	c.report(func() wire.Progress { return wire.Progress{Step: "writing to disk"} })
	for _, root := range c.roots {
		if err := (tree.Writer{Root: root}).SyncAll(); err != nil {
			return result, err
		}
	}
	result.Time, result.Bytes = m.Time, source.count
	return result, nil
}

// clear empties the directories that fill writes to.
func (c *call) clear() (err error) {
	for _, root := range c.roots {
		err = errors.Join(err, tree.Writer{Root: root}.Clear())
	}
	return err
}

// extract reserves the space that an archive's manifest states, and extracts the archive into a call's volumes.
func (s *Server) extract(ctx context.Context, c *call, in io.Reader) (archive.Manifest, error) {
	in, err := c.decrypt(in)
	if err != nil {
		return archive.Manifest{}, err
	}
	var head bytes.Buffer
	m, err := archive.ReadManifest(io.TeeReader(in, &head))
	if err != nil {
		return m, err
	}
	if m, err = m.Select(c.partOf(0)); err != nil {
		return m, err
	}
	var claims []claim
	for n, v := range c.volumes {
		size := min(max(m.VolumeFor(c.Volumes[n].Path).Bytes, 0), volume.MaxGroupSize)
		if err := s.checkFits(v, c.Volumes[n].Path, size); err != nil {
			return m, err
		}
		if !v.WholeDisk { // no other task uses a whole disk
			claims = append(claims, claim{dir: v.Disk, least: size, most: size})
		}
	}
	space, err := s.reserve(ctx, c, claims)
	if err != nil {
		return m, err
	}
	defer space.release()
	trees := c.trees(c.roots)
	for n, v := range c.volumes {
		if trees[n].Limit, err = s.restoreLimit(v); err != nil {
			return m, err
		}
	}
	in = space.guardReads(io.MultiReader(&head, in))
	m, err = archive.Extract(ctx, in, trees, c.reportArchive("extracting"))
	if errors.Is(err, errReserveReached) {
		err = errReserveReached // the archive is not damaged
	}
	if errors.Is(err, unix.EDQUOT) {
		err = fmt.Errorf("%w: this node enforces the volume's size, so increase it", err)
	}
	return m, err
}

// checkFits rejects a backup whose stated size exceeds what its volume can hold, however much space the node frees.
func (s *Server) checkFits(v volume.Volume, path string, size int64) error {
	if s.cfg.EnforcesSize && size > sizeTolerance*v.Size {
		return fmt.Errorf("the backup of volume %s has %d MiB, but this node enforces a size of %d MiB: "+
			"increase the volume's size", path, size>>20, v.Size>>20)
	}
	if !v.WholeDisk {
		return nil
	}

	var st unix.Statfs_t
	if err := unix.Statfs(v.Dir, &st); err != nil {
		return &os.PathError{Op: "statfs", Path: v.Dir, Err: err}
	}
	if capacity := int64(st.Blocks) * int64(st.Bsize); size > capacity {
		return fmt.Errorf("the backup of volume %s has %d MiB, but the volume's disk has only %d MiB: use a larger disk",
			path, size>>20, capacity>>20)
	}
	return nil
}

// sizeTolerance is the factor by which a restore may exceed a volume's size. See restoreLimit.
const sizeTolerance = 2

// restoreLimit returns how many bytes an archive may write to a volume. It allows whatever a task could have written.
// Even an enforced size is exceeded between two measurements, and by the cost that Extract charges for each entry.
func (s *Server) restoreLimit(v volume.Volume) (int64, error) {
	if s.cfg.EnforcesSize {
		return sizeTolerance * v.Size, nil
	}
	spare, err := s.spareBytes(v.Disk)
	return max(sizeTolerance*v.Size, spare+s.cfg.Agent.CachedBytes(v.Disk)), err
}

// lineagesIn returns the lineages that a call's volumes inherit from a backup.
func (c *call) lineagesIn(m archive.Manifest) (list []string, err error) {
	for _, v := range c.Volumes {
		lineageID := cmp.Or(m.VolumeFor(v.Path).Lineage, lineage.Inferred(v.ID).Lineage)
		if lineage.CheckLineage(lineageID) != nil {
			return nil, permanent(fmt.Errorf("the backup has the malformed lineage %.40q", lineageID))
		}
		list = append(list, lineageID)
	}
	return list, nil
}

// sourceReader records read errors, to tell a broken connection from a damaged archive.
type sourceReader struct {
	io.Reader
	count int64
	err   error
}

func (r *sourceReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if r.count += int64(n); err != nil && err != io.EOF {
		r.err = err
	}
	return n, err
}
