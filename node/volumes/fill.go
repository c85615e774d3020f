package volumes

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"muster/node/agent/diskspace"
	"muster/node/agent/volume"
	"muster/node/volumes/mirror"
	"muster/node/volumes/tree"
	"muster/node/volumes/wire"
)

// serveFill runs one pass into the new volumes of a move. They get no volume.Copy, because the passes of a running
// instance are not consistent, and must not be taken for a standby copy.
func (s *Server) serveFill(ctx context.Context, c *call) (result wire.Result, err error) {
	if len(c.Sources) != len(c.volumes) {
		return result, permanent(errors.New("the source has other volumes than the target"))
	}
	end, err := s.beginWriting(ctx, c)
	if err != nil {
		return result, err
	}
	defer end()
	if err := s.inheritLineages(c, c.Lineages); err != nil {
		return result, err
	}
	conn, done, err := s.dialSource(ctx, c, c.Sources[0])
	if err != nil {
		return result, fmt.Errorf("connect to the source: %w", err)
	}
	defer done()
	target, pass := s.newFillTarget(c), rand.Text()
	origin, err := target.Connect(conn, c.Previous, pass)
	if err != nil {
		return result, err
	}
	if !slices.Equal(origin.Volumes, idsOf(c.Sources)) {
		return result, errors.New("the source has published other volumes than the leader has named")
	}
	err = s.seedAndFill(ctx, c, target, func(ctx context.Context) error {
		for n, total := range target.SourceUsage() {
			present, err := tree.Usage(ctx, c.roots[n])
			if err == nil {
				err = s.makeRoom(c.volumes[n], total, present)
			}
			if err != nil {
				return err
			}
		}
		return target.Fill(ctx)
	})
	if errors.Is(err, mirror.ErrTreeSize) {
		err = permanent(err)
	}
	return wire.Result{Bytes: target.Received.Load(), Pass: pass}, err
}

func (s *Server) newFillTarget(c *call) *mirror.Target {
	target, step := &mirror.Target{}, "copying"
	for n, v := range c.volumes {
		r := &mirror.Replica{Root: c.roots[n], Admit: guardHost(v), CheckSpace: func(bytes int64) error {
			if v.WholeDisk { // no other task uses that disk
				return nil
			}
			return s.checkReserve(v.Disk, bytes)
		}}
		target.Replicas = append(target.Replicas, r)
	}
	if c.Previous != "" {
		step = "copying changes"
	}
	c.report(func() wire.Progress {
		p := wire.Progress{Step: step, Done: target.Received.Load()}
		if missing := target.Missing.Load(); missing >= p.Done {
			p.Total = missing
		}
		return p
	})
	return target
}

// makeRoom frees disk space for a move. It does not trust the total that the source announces, and erases trash only
// for data that fits the volume.
func (s *Server) makeRoom(v volume.Volume, total, present int64) error {
	if total > v.Size || v.IsGroupCopy() {
		return s.ensureSpace(v.Disk, total-present, diskspace.Sandboxes)
	}
	return s.ensureSpace(v.Disk, total-present, diskspace.Trash)
}

// lockIndex returns the key of the index for a Publish. An index describes one target, so a move has its own.
func (s *Server) lockIndex(ctx context.Context, c *call) (key string, release func(), err error) {
	key, release = c.volumes[0].Key, func() {} // see guardCopy
	if c.ForFill {
		key += "\x00fill"
		unlock, err := s.standby.lock(ctx, lockRequest{keys: []string{key}, preempt: true, cancel: c.cancel})
		if err != nil {
			return "", nil, err
		}
		release = func() {
			if c.Stopped { // no pass follows
				s.dropIndex(key)
			}
			unlock()
		}
	}
	if c.Compare {
		s.dropIndex(key)
	}
	return key, release, nil
}

// sendUnfrozen sends one round. That is a consistent state only if the volumes are idle throughout.
func (s *Server) sendUnfrozen(ctx context.Context, c *call, source *mirror.Source) error {
	checkStopped := func() error {
		if !c.Stopped {
			return nil
		}
		return s.checkIdle(ctx, c)
	}
	if err := checkStopped(); err != nil {
		return err
	}
	if _, _, err := source.SendRound(ctx); err != nil {
		return err
	}
	return checkStopped()
}
