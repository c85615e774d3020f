package volumes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"muster/isolate/lib/beneath"
	"muster/node/agent/volume"
	"muster/node/volumes/archive"
	"muster/node/volumes/backups"
	"muster/node/volumes/wire"
	"muster/offers/extension/generation"
)

func (c *call) trees(roots []*os.File) (list []archive.Tree) {
	for n, root := range roots {
		v := c.volumes[n]
		list = append(list, archive.Tree{
			Path: c.Volumes[n].Path, Root: root, Limit: v.Size, Lineage: v.History.Lineage, Admit: guardHost(v),
			Part: c.partOf(n),
		})
	}
	return list
}

func (c *call) reportArchive(step string) *archive.Progress {
	p := &archive.Progress{}
	c.report(func() wire.Progress {
		return wire.Progress{Step: step, Done: min(p.Done.Load(), p.Total.Load()), Total: p.Total.Load()}
	})
	return p
}

// lockBackups serializes the backups of one instance. Otherwise one could thaw the instance while another one needs it
// frozen.
func (s *Server) lockBackups(ctx context.Context, c *call) (unlock func(), err error) {
	key := c.volumes[0].Key
	for {
		s.mu.Lock()
		running := s.backups[key]
		if running == nil {
			done := make(chan struct{})
			s.backups[key] = done
			s.mu.Unlock()
			return func() {
				s.mu.Lock()
				defer s.mu.Unlock()
				delete(s.backups, key)
				close(done)
			}, nil
		}
		s.mu.Unlock()
		c.report(func() wire.Progress { return wire.Progress{Step: "waiting for another backup"} })
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-running:
		}
	}
}

// checkNotRelocated rejects a backup that would have none of the data that a volume used to hold.
func (c *call) checkNotRelocated() error {
	for _, root := range c.roots {
		targets, err := volume.RelocatedTo(beneath.Name(root))
		if err != nil {
			return err
		}
		if len(targets) > 0 && !c.MayBeRelocated {
			return permanent(fmt.Errorf("the data of %s has moved to the group volumes %.200q: back them up with "+
				"`muster volume backup NAME PLACE --group %s`", c.Service, targets, path.Dir(c.Service)))
		}
	}
	return nil
}

// checkHasData rejects the backup of a copy that was never filled, or only by a part of a restore. An instance's own
// volumes may be blank. The leader expects a generation of those, and installs those of a group volume.
func (c *call) checkHasData() error {
	allBlank := true
	for _, v := range c.volumes {
		if err := volume.CheckComplete(v.Dir, v.History.Generation); errors.Is(err, volume.ErrExtracting) {
			return permanent(err)
		}
		blank, err := volume.IsBlank(v.Dir, v.History.Generation)
		if err != nil {
			return err
		}
		allBlank = allBlank && blank
	}

	first := c.volumes[0]
	isShelved := first.IsGroupCopy() && first.CopyID == ""
	isOrphan := first.BuiltIn() && c.Generation == generation.Unspecified
	if allBlank && (isShelved || isOrphan) {
		return permanent(volume.ErrBlank)
	}
	return nil
}

func (s *Server) serveBackup(ctx context.Context, c *call) (result wire.Result, err error) {
	if err := c.checkNotRelocated(); err != nil {
		return result, err
	}
	if err := c.checkOneInstant(); err != nil {
		return result, err
	}
	var to *place
	if c.Store != nil {
		if to, err = s.openPlace(c.Store, true); err != nil {
			return result, err
		}
		defer to.Close()
	}
	if result.SameDisk = c.sharesDisk(to); result.SameDisk && to.OtherDisk {
		return result, nil
	}
	unlock, err := s.lockBackups(ctx, c)
	if err != nil {
		return result, err
	}
	defer unlock()
	usage, err := measure(ctx, c.roots)
	if err != nil {
		return result, err
	}
	claims := s.backupClaims(c, to, usage)
	defer func() {
		if err == nil {
			s.recordBackupSize(c, to, claims, result.Bytes)
		}
	}()
	space, err := s.reserve(ctx, c, claims)
	if _, full := errors.AsType[noSpaceError](err); full && c.Ticket == "" {
		return s.backUpInPlace(ctx, c, to, err)
	}
	if err != nil {
		return result, err
	}
	defer space.release()
	p := &snapshot{space: space}
	if c.Ticket != "" {
		release, err := s.borrowSnapshot(c, p)
		if err != nil {
			return result, err
		}
		defer release()
		return c.storeArchive(ctx, to, p, c.archiver(ctx, p))
	}
	defer s.discardAfter(c, p)
	if err := s.takeSnapshot(ctx, c, p); err != nil {
		return result, err
	}
	return c.storeArchive(ctx, to, p, c.archiver(ctx, p))
}

func (s *Server) discardAfter(c *call, p *snapshot) {
	if err := s.discard(p); err != nil {
		s.cfg.Log.Error("failed to clean up after a backup", "service", c.Service, "err", err)
	}
}

// timeOfData returns the time of a backup. The data of a copy that no task uses is as old as the leader says.
func (c *call) timeOfData(p *snapshot) time.Time {
	if !c.Time.IsZero() && p.frozen == 0 {
		return c.Time.UTC()
	}
	return p.time
}

func (c *call) archiver(ctx context.Context, p *snapshot) writeFunc {
	return func(out io.Writer) error {
		m := archive.Manifest{Service: c.Service, Index: c.Index, Time: c.timeOfData(p)}
		trees := c.trees(p.roots)
		for n, want := range c.digests {
			trees[n].Checker = want.NewChecker()
		}
		return c.reportDamage(ctx, archive.Write(ctx, out, m, trees, c.reportArchive("writing the archive")))
	}
}

// storeArchive writes the archive of a snapshot to a place, or to the leader if that is nil.
func (c *call) storeArchive(ctx context.Context, to *place, p *snapshot, plain writeFunc) (wire.Result, error) {
	result := wire.Result{
		Time: c.timeOfData(p), Frozen: p.frozen.Seconds(), Lineage: c.lineageOf(c.Service, c.Index),
		SameDisk: c.sharesDisk(to),
	}
	if len(c.Parts) > 0 {
		result.Lineages = c.describeHistory().Lineages
	}
	write := func(out io.Writer) error {
		return c.encrypt(plain, &result)(countingWriter{p.space.guardWrites(out), &result.Bytes})
	}
	if to == nil {
		err := write(c.out)
		return result, err
	}
	b := backups.Backup{
		Service: c.Service, Index: c.Index, Time: result.Time, Lineage: result.Lineage, Node: to.Node, Manual: !to.Scheduled,
	}
	usage, err := measure(ctx, p.roots)
	if err != nil {
		return result, err
	}
	if b.Manual && len(c.Parts) == 0 && to.name == "" {
		if b, err = to.avoidSharedArchive(ctx, b); err != nil {
			return result, err
		}
	}
	if result.Location, err = to.put(ctx, c, b, usage, write); err != nil {
		return result, err
	}
	warning, err := c.finishBackup(ctx, to, b)
	if warning != nil {
		result.Warning = strings.ReplaceAll(warning.Error(), "\n", "; ")
	}
	return result, err
}

// backupClaims returns the space for a snapshot, and for an archive on a disk that tasks use. to may be nil.
func (s *Server) backupClaims(c *call, to *place, usage []int64) (claims []claim) {
	var total int64
	for n, v := range c.volumes {
		dir := v.Disk
		if v.WholeDisk {
			dir = s.cfg.Dir
		}
		claims, total = append(claims, claim{dir: dir, least: usage[n], most: usage[n]}), total+usage[n]
	}
	if to != nil && (sameDisk(to.directory, s.cfg.Dir) ||
		slices.ContainsFunc(claims, func(o claim) bool { return sameDisk(to.directory, o.dir) })) {
		claims = append(claims, claim{dir: to.directory, most: total})
	}
	if c.FromCopy || c.Ticket != "" && c.Operation == wire.Backup { // needs no snapshot of its own
		claims = claims[len(c.volumes):]
	}
	return claims
}

type countingWriter struct {
	io.Writer
	count *int64
}

func (w countingWriter) Write(p []byte) (int, error) {
	n, err := w.Writer.Write(p)
	*w.count += int64(n)
	return n, err
}
