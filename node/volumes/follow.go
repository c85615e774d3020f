package volumes

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"muster/isolate/lib/durable"
	"muster/node/agent/diskspace"
	"muster/node/agent/volume"
	"muster/node/volumes/mirror"
	"muster/node/volumes/wire"
)

func idsOf(volumes []wire.Volume) (ids []string) {
	for _, v := range volumes {
		ids = append(ids, v.ID)
	}
	return ids
}

// serveFollow runs one pass of a standby copy.
func (s *Server) serveFollow(ctx context.Context, c *call) (result wire.Result, err error) {
	if len(c.Sources) != len(c.volumes) || len(c.Lineages) != len(c.volumes) || c.Time.IsZero() {
		return result, permanent(errors.New("a pass needs a time, and a source and a lineage for each volume"))
	}
	end, err := s.beginWriting(ctx, c)
	if err != nil {
		return result, err
	}
	defer end()
	unlock, err := s.lockCopy(ctx, c)
	if err != nil {
		return result, err
	}
	defer unlock()
	for _, v := range s.onePerJournal(c.volumes) {
		if err := s.finishJournal(ctx, v, true); isTransient(err) || err != nil && ctx.Err() != nil {
			return result, err
		} else if err != nil {
			s.cfg.Log.Warn("failed to apply the journal of a standby copy; repairing the copy from its source",
				"volume_id", v.ID(), "err", err)
		}
	}
	set, err := s.openCopy(c.Volumes, true)
	if err != nil {
		return result, err
	}
	defer set.close()
	target := &mirror.Target{Replicas: set.replicas}
	c.report(func() wire.Progress {
		return wire.Progress{Step: "copying", Done: target.Received.Load(), Total: target.Missing.Load()}
	})
	damaged := set.isDamaged()
	if err = set.receive(ctx, c, target); errors.Is(err, mirror.ErrTreeSize) {
		return result, permanent(err)
	} else if err != nil {
		return result, err
	}
	if damaged = damaged || target.FoundDamage(); damaged {
		s.cfg.Log.Warn("repaired a damaged standby copy", "volume_id", c.Volumes[0].ID)
	}

	updated, err := s.openCopy(c.Volumes, true) // finishJournal does not update set
	if err != nil {
		return result, err
	}
	defer updated.close()
	if !c.Stopped {
		err = updated.createFileLists(ctx)
	}
	return wire.Result{
		Time: c.Time, Bytes: target.Received.Load(), Frozen: target.Frozen().Seconds(), Lineages: c.Lineages,
		Verified: updated.states[0].Verified, Repaired: damaged,
	}, err
}

// isTransient reports whether a journal that has failed with an error is worth keeping.
func isTransient(err error) bool {
	return slices.ContainsFunc([]error{errNoHeadroom, unix.ENOSPC, unix.EROFS, unix.EMFILE, unix.ENFILE, unix.ENOMEM},
		func(cause error) bool { return errors.Is(err, cause) })
}

func (set *copySet) receive(ctx context.Context, c *call, target *mirror.Target) error {
	s := set.server
	if set.states[0].First.ID == "" { // no task may start on the empty volumes, even if the source is unreachable
		if err := set.invalidate(); err != nil {
			return err
		}
	}
	if err := set.shareJournal(); err != nil {
		return err
	}
	conn, done, err := s.dialSource(ctx, c, c.Sources[0])
	if err != nil {
		return fmt.Errorf("connect to the source: %w", err)
	}
	defer done()
	if set.interrupted, err = os.Open(s.journalPath(set.volumes[0])); err == nil { // otherwise the pass starts over
		target.Interrupted = set.interrupted
	}
	h := journalHeader{Volumes: c.Volumes, Pass: rand.Text(), Time: c.Time, Stopped: c.Stopped}
	origin, err := target.Connect(conn, set.basePass(), h.Pass)
	if err == nil {
		err = set.checkOrigin(c, origin)
	}
	if err != nil {
		return err
	}
	h.Generations = origin.Generations
	if h.Generation, h.Compared = origin.Generation, target.Compares() || set.isDamaged(); set.pass() == "" {
		return set.fill(ctx, c, target, h)
	}
	changed, err := set.writeJournal(ctx, target, h)
	if errors.Is(err, mirror.ErrMismatch) {
		err = errors.Join(err, set.markDamaged(set.nameDamagedFiles(ctx)))
	}
	if isTransient(err) || errors.Is(err, mirror.ErrDamaged) { // otherwise the next pass resumes from the journal
		return errors.Join(err, s.removeJournal(set.volumes[0]))
	}
	if err = cmp.Or(err, s.checkUnused(ctx, c), context.Cause(ctx)); err != nil {
		return err
	}
	if !changed {
		return errors.Join(set.complete(h), s.removeJournal(set.volumes[0])) // a crash can leave an unreadable one
	}
	if err := set.update(func(_ int, state *volume.Copy) { state.Pending = h.Pass }); err != nil {
		return err
	}
	c.report(func() wire.Progress { return wire.Progress{Step: "writing to disk"} })
	return s.finishJournal(ctx, set.volumes[0], true)
}

// checkOrigin returns an error unless a source may overwrite the copy.
func (set *copySet) checkOrigin(c *call, origin mirror.Origin) error {
	if !slices.Equal(origin.Volumes, idsOf(c.Sources)) || !slices.Equal(origin.Lineages, c.Lineages) {
		return errors.New("the source has published other volumes than the leader has named")
	}
	for n, state := range set.states {
		id, source := c.Volumes[n].ID, generationAt(n, origin.Generations, origin.Generation)
		switch has := set.volumes[n].History.Lineage; {
		case state.Time.IsZero():
		case has != c.Lineages[n]:
			return outdatedVolume(id, fmt.Errorf("the standby copy has lineage %s, so it is not overwritten from "+
				"lineage %.40s", has, c.Lineages[n]))
		case source != 0 && source < state.Generation:
			return outdatedVolume(id, fmt.Errorf("the standby copy has data of generation %d, so it is not "+
				"overwritten from generation %d", state.Generation, source))
		}
	}
	return nil
}

// fill writes a pass in place, because the copy has no complete one to protect.
func (set *copySet) fill(ctx context.Context, c *call, target *mirror.Target, h journalHeader) error {
	if err := set.invalidate(); err != nil {
		return err
	}
	if err := set.server.removeJournal(set.volumes[0]); err != nil {
		return err
	}
	target.ListFiles = func(n int) error { return set.writeFileList(ctx, n, &mirror.FileList{}, nil) }
	if err := set.server.seedAndFill(ctx, c, target, target.Fill); err != nil {
		return err
	}
	if err := set.server.inheritLineages(c, c.Lineages); err != nil {
		return err
	}
	return set.complete(h)
}

// writeJournal stores a pass durably, and checks that there is space to apply it. An idle pass creates no file.
func (set *copySet) writeJournal(ctx context.Context, t *mirror.Target, h journalHeader) (changed bool, err error) {
	name := set.server.journalPath(set.volumes[0])
	var file *os.File
	defer func() {
		if file != nil {
			err = errors.Join(err, file.Close())
		}
	}()
	growth, err := t.Record(ctx, writerFunc(func(data []byte) (_ int, err error) {
		if err = set.server.checkHeadroom(filepath.Dir(name), int64(len(data))); err == nil && file == nil {
			if err = os.RemoveAll(name); err == nil { // the interrupted journal stays readable
				file, err = os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
			}
		}
		if err != nil {
			return 0, err
		}
		return file.Write(data)
	}), h)
	if err != nil && !errors.Is(context.Cause(ctx), errPreempted) { // a recovery must not wait
		saveErr := t.SaveReceived()
		if saveErr != nil && !errors.Is(err, saveErr) { // a journal repeats its first write error
			err = fmt.Errorf("%w; save the received data: %w", err, saveErr)
		}
	}
	set.closeInterrupted() // frees its space
	if err != nil || growth == nil {
		return false, err
	}
	if err := set.checkGrowth(growth); err != nil {
		return false, err
	}
	return true, errors.Join(file.Sync(), durable.SyncDir(filepath.Dir(name)))
}

func (set *copySet) checkGrowth(growth []mirror.Growth) error {
	disks := map[string]int64{}
	for n, v := range set.volumes {
		disks[v.Disk] += growth[n].Limit
		if err := set.replicas[n].CheckSpace(disks[v.Disk]); err != nil {
			return err
		}
		var st unix.Statfs_t // for a directory with a project quota, this describes the quota
		if err := unix.Statfs(v.Dir, &st); err != nil {
			return &os.PathError{Op: "statfs", Path: v.Dir, Err: err}
		}
		if missing := growth[n].Estimate - int64(st.Bavail)*int64(st.Bsize); missing > 0 {
			return fmt.Errorf("the data exceeds the size of the standby copy by %d MiB", missing>>20+1)
		}
	}
	return nil
}

// headroom is the space above a disk's reserve that standby copies leave free, because the agent erases trash as soon
// as the disk falls below the reserve.
const headroom = 4 << 20

var errNoHeadroom = errors.New("the node's disk has too little free space above disk_reserve")

// checkHeadroom precedes each write for a standby copy. It deletes only caches.
func (s *Server) checkHeadroom(dir string, bytes int64) error {
	s.beforeWrite()
	spare, err := s.freeSpace(dir, bytes+headroom, diskspace.Caches)
	if err == nil && bytes > spare-headroom {
		return fmt.Errorf("%w: the standby copy needs at least %d MiB more", errNoHeadroom, (bytes+headroom-spare)>>20+1)
	}
	return err
}
