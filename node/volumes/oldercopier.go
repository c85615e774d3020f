package volumes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"muster/node/agent/volume"
	"muster/node/volumes/mirror"
	"muster/node/volumes/wire"
)

// This file serves wire.Copy, for moves whose source or leader runs a release before 0.6.0. See fill.go for the others.

// serveCopy mirrors the volumes of another node. It runs one pass for each request that follows on the stream.
func (s *Server) serveCopy(ctx context.Context, c *call) error {
	if len(c.Sources) != len(c.volumes) {
		return permanent(errors.New("the source has other volumes than the target"))
	}
	end, err := s.beginWriting(ctx, c)
	if err != nil {
		return err
	}
	defer end()
	if err := s.inheritLineages(c, c.Lineages); err != nil {
		return err
	}
	c.report(func() wire.Progress { return wire.Progress{Step: "comparing"} })
	var all copies
	for n, source := range c.Sources {
		conn, done, err := s.dialSource(ctx, c, source)
		if err != nil {
			return fmt.Errorf("connect to the source: %w", err)
		}
		defer done()
		r, err := s.receiveVolume(ctx, conn, c.volumes[n], c.roots[n])
		if err != nil {
			return fmt.Errorf("volume %s: %w", source.Path, err)
		}
		all = append(all, r)
	}
	if err := c.out.Send(wire.Event{Result: &wire.Result{}}); err != nil { // ready for the first pass
		return err
	}
	for first := true; ; first = false {
		if _, err := c.in.Request(); err != nil {
			return err
		}
		before := all.received()
		c.report(all.progress("copying", first))
		if err := errors.Join(s.checkUnused(ctx, c), context.Cause(ctx)); err != nil {
			return err
		}
		if err := all.pass(ctx); errors.Is(err, mirror.ErrTreeSize) {
			return permanent(err)
		} else if err != nil {
			return err
		}
		c.report(func() wire.Progress { return wire.Progress{Step: "writing to disk"} })
		for _, r := range all {
			if err := r.Sync(); err != nil {
				return err
			}
		}
		if err := c.out.Send(wire.Event{Result: &wire.Result{Bytes: all.received() - before}}); err != nil {
			return err
		}
	}
}

// receiveVolume returns a receiver that stops when the disk reaches its reserve.
func (s *Server) receiveVolume(
	ctx context.Context, source io.ReadWriter, v volume.Volume, root *os.File,
) (*mirror.Receiver, error) {
	conn := &struct {
		io.Reader
		io.Writer
	}{source, source}
	r, err := mirror.NewReceiver(ctx, conn, root)
	if err != nil {
		return nil, err
	}
	r.Admit = guardHost(v)
	r.CheckSpace = func() error {
		if v.WholeDisk { // no other task uses that disk
			return nil
		}
		return s.checkReserve(v.Disk, 0)
	}
	conn.Reader = io.TeeReader(source, writerFunc(func(data []byte) (int, error) {
		if err := r.CheckSpace(); err != nil {
			return 0, err
		}
		return len(data), nil
	}))
	return r, s.makeRoom(v, r.Total, r.Present)
}

// copies holds the receivers for all volumes of an instance.
type copies []*mirror.Receiver

func (all copies) pass(ctx context.Context) error {
	for _, r := range all {
		if err := r.RunPass(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (all copies) received() (bytes int64) {
	for _, r := range all {
		bytes += r.Received.Load()
	}
	return bytes
}

// progress returns the progress of the next pass. Only the size of the first pass is known in advance.
func (all copies) progress(step string, first bool) func() wire.Progress {
	before, total := all.received(), int64(0)
	if !first {
		return func() wire.Progress { return wire.Progress{Step: step + " changes", Done: all.received() - before} }
	}
	for _, r := range all {
		before, total = before-r.Present, total+r.Total
	}
	return func() wire.Progress {
		return wire.Progress{Step: step, Done: min(all.received()-before, total), Total: total}
	}
}
