package volumes

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"muster/isolate"
	"muster/isolate/lib/beneath"
	"muster/isolate/lib/durable"
	"muster/node/agent/volume"
	"muster/node/volumes/mirror"
	"muster/node/volumes/tree"
	"muster/node/volumes/wire"
)

// A snapshot is a temporary copy of an instance's volumes at one moment, as a power failure would leave them. The
// volumes are copied while the instance runs. The instance is frozen only while the last changes are read or cloned.
type snapshot struct {
	roots  []*os.File
	space  *reservation
	time   time.Time
	frozen time.Duration // in all attempts

	file   string // holds record
	record snapshotRecord
}

// snapshotRecord lists what Recover must undo if the daemon dies during a backup.
type snapshotRecord struct {
	Directories []string `json:"directories"`
	Frozen      []string `json:"frozen,omitempty"` // see volume.User.Outermost
}

// maxFreeze limits how long an instance is frozen. A backup that needs longer fails.
const maxFreeze = time.Minute

func (s *Server) recordsDir() string { return filepath.Join(s.cfg.Dir, "volumes", "backups") }

func (p *snapshot) save() error {
	text, err := json.Marshal(p.record)
	if err != nil {
		return err
	}
	return durable.WriteFile(p.file, text, 0o600)
}

// discard deletes a snapshot, and thaws its containers if they are still frozen.
func (s *Server) discard(p *snapshot) error {
	closeAll(p.roots)
	err := s.setFrozen(p.record.Frozen, false)
	for _, dir := range p.record.Directories {
		err = errors.Join(err, beneath.Remove(dir, dir))
	}
	if err != nil {
		return err
	}
	return os.RemoveAll(p.file)
}

// Recover thaws the containers and deletes the snapshots that an earlier daemon left behind. It looks for them
// immediately, so call it before Serve. The returned function does the work.
func (s *Server) Recover() (run func()) {
	files, err := os.ReadDir(s.recordsDir())
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return func() {
		var left []*snapshot
		for _, f := range files {
			if p := (&snapshot{file: filepath.Join(s.recordsDir(), f.Name())}); filepath.Ext(p.file) == ".json" {
				text, readErr := os.ReadFile(p.file)
				err = errors.Join(err, readErr, json.Unmarshal(text, &p.record), s.setFrozen(p.record.Frozen, false))
				p.record.Frozen, left = nil, append(left, p)
			}
		}
		for _, p := range left { // this can take long, so it comes after all containers are thawed
			err = errors.Join(err, s.discard(p))
		}
		if err != nil {
			s.cfg.Log.Error("failed to clean up after an interrupted backup", "err", err)
		}
	}
}

func (s *Server) setFrozen(containers []string, frozen bool) (err error) {
	for _, id := range containers {
		err = errors.Join(err, s.cfg.Freeze(id, frozen))
	}
	return err
}

// createDirectories creates an empty directory for each volume, on the volume's disk if possible. Tasks cannot see it.
func (s *Server) createDirectories(c *call, p *snapshot) error {
	name := rand.Text()
	p.file = filepath.Join(s.recordsDir(), name+".json")
	for n, v := range c.volumes {
		parent := filepath.Join(v.Disk, "backups")
		if v.WholeDisk {
			parent = s.recordsDir()
		}
		p.record.Directories = append(p.record.Directories, filepath.Join(parent, name+"."+strconv.Itoa(n)))
	}
	if err := os.MkdirAll(s.recordsDir(), 0o700); err != nil {
		return err
	}
	if err := p.save(); err != nil {
		return err
	}
	for _, dir := range p.record.Directories {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		root, err := openDirectory(dir)
		if err != nil {
			return err
		}
		p.roots = append(p.roots, root)
	}
	return nil
}

// takeSnapshot fills p. The caller must discard p, even after an error.
func (s *Server) takeSnapshot(ctx context.Context, c *call, p *snapshot) error {
	if c.FromCopy { // see guardCopy
		p.roots, p.time = c.roots, c.Time.UTC()
		return nil
	}
	if err := s.createDirectories(c, p); err != nil {
		return err
	}
	target := &mirror.Target{Temporary: true}
	for n, root := range p.roots {
		target.Replicas = append(target.Replicas, &mirror.Replica{
			Root: root, Admit: func(*tree.Entry) error { return nil },
			CheckSpace: func(bytes int64) error { return s.checkReserve(p.record.Directories[n], bytes) },
		})
	}
	c.report(func() wire.Progress {
		total := target.Missing.Load()
		return wire.Progress{Step: "copying", Done: min(target.Received.Load(), total), Total: total}
	})
	if err := s.runLocalPass(ctx, c, p, target); err != nil {
		return err
	}
	if c.digests == nil {
		c.digests = digestsOf(target.Replicas)
	}
	return nil
}

// runLocalPass fills a target on this node, as the first pass of a standby copy does.
func (s *Server) runLocalPass(ctx context.Context, c *call, p *snapshot, target *mirror.Target) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	near, far := net.Pipe()
	context.AfterFunc(ctx, func() { near.Close() })
	var index mirror.Index
	defer index.Clear()
	source := s.newSource(c, &index, filepath.Dir(p.record.Directories[0]))
	source.EmptyTarget = true
	var sending sync.WaitGroup
	sending.Go(func() {
		_ = source.Serve(ctx, far, func() (time.Duration, error) { // the target gets the error
			err := cmp.Or(s.sendRounds(ctx, c, p, source), s.checkCurrent(c))
			if err != nil {
				cancel(err) // keeps the error's type
			}
			return p.frozen, err
		})
	})
	_, err := target.Connect(near, "", "snapshot")
	if err == nil {
		err = target.Fill(ctx)
	}
	err = cmp.Or(context.Cause(ctx), err)
	cancel(nil)
	sending.Wait()
	return err
}

var errRestarting = errors.New("the instance is starting or stopping, so it cannot be frozen")

// whileFrozen calls read while the users of a call's volumes are frozen. A backup and a pass of a standby copy take
// turns, so that neither thaws the instance for the other.
func (s *Server) whileFrozen(ctx context.Context, c *call, p *snapshot, read func(context.Context) error) error {
	unlock, err := s.frozen.lock(ctx, lockRequest{keys: c.keys()})
	if err != nil {
		return err
	}
	defer unlock()
	return s.guardFreeze(ctx, c, func() error { return s.freezeAndRead(ctx, c, p, read) })
}

// recordFrozen stores which containers Recover must thaw.
//
// A pass of a standby copy has no directories, so its record need not survive a reboot. It even continues without one,
// because the copy matters most when the disk fails. If the daemon then dies, the next pass thaws the instance.
func (s *Server) recordFrozen(p *snapshot) error {
	if len(p.record.Directories) > 0 {
		return p.save()
	}
	text, err := json.Marshal(p.record)
	if len(p.record.Frozen) == 0 {
		err = os.RemoveAll(p.file)
	} else if err == nil {
		err = os.MkdirAll(s.recordsDir(), 0o700)
		if err == nil {
			err = durable.Swap(p.file, text, 0o600)
		}
	}
	if err != nil {
		s.cfg.Log.Warn("failed to record frozen containers", "err", err)
	}
	return nil
}

func (s *Server) freezeAndRead(ctx context.Context, c *call, p *snapshot, read func(context.Context) error) (err error) {
	users, err := s.usersOf(ctx, c)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(users, func(u volume.User) bool { return u.PID == 0 }) {
		return errRestarting
	}
	for _, u := range users {
		if u.Outermost != "" && !slices.Contains(p.record.Frozen, u.Outermost) {
			p.record.Frozen = append(p.record.Frozen, u.Outermost)
		}
	}
	if err := s.recordFrozen(p); err != nil {
		return err
	}
	began := time.Now()
	defer func() {
		if thawErr := s.setFrozen(p.record.Frozen, false); thawErr != nil {
			err = errors.Join(err, thawErr)
		} else if len(p.record.Frozen) > 0 {
			p.frozen, p.record.Frozen = p.frozen+time.Since(began), nil
			err = errors.Join(err, s.recordFrozen(p))
		}
	}()
	err = s.setFrozen(p.record.Frozen, true)
	if errors.Is(err, isolate.ErrUnknownContainer) { // its task has exited since it was listed
		return errRestarting
	}
	if err != nil {
		return fmt.Errorf("freeze the instance: %w", err)
	}
	p.time = time.Now().UTC()
	tooLong := fmt.Errorf("the last changes were not copied after freezing the instance for %v", maxFreeze)
	ctx, cancel := context.WithTimeoutCause(ctx, maxFreeze, tooLong)
	defer cancel()
	if err := read(ctx); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	after, err := s.usersOf(ctx, c)
	if err == nil && !slices.Equal(users, after) {
		err = errRestarting
	}
	return cmp.Or(s.checkCurrent(c), err)
}

// checkCurrent returns an error if one of a call's volumes was deleted or superseded since the call began. Such a
// volume has no users either, but a copy of it is incomplete or stale.
func (s *Server) checkCurrent(c *call) error {
	if c.Group != nil {
		_, err := s.locateExpected(c)
		return err
	}
	var current []volume.Volume // a copy of a group volume gets another path when it is shelved
	for n, named := range c.Volumes {
		v, err := s.cfg.Agent.Volume(named.Role, named.ID)
		if err != nil {
			return fmt.Errorf("volume %s has disappeared while it was being copied: %w", named.Path, err)
		}
		before := c.volumes[n].History
		if v.History.Lineage != before.Lineage || v.History.Generation > max(before.Generation, c.expectedGeneration(n)) {
			return fmt.Errorf("volume %s was moved or replaced while it was being copied: try again", named.Path)
		}
		current = append(current, v)
	}
	return c.checkDirectories(current)
}

// checkDirectories returns an error unless a call's open directories are still at the paths of its volumes.
func (c *call) checkDirectories(volumes []volume.Volume) error {
	for n, root := range c.roots {
		opened, openedErr := root.Stat()
		current, err := os.Stat(volumes[n].Dir)
		if err := cmp.Or(err, openedErr); err != nil {
			return err
		}
		if !os.SameFile(opened, current) {
			return fmt.Errorf("the directory of volume %s was replaced: try again", c.Volumes[n].Path)
		}
	}
	return nil
}
