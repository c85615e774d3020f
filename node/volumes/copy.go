package volumes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"sync"

	"muster/node/agent/diskspace"
	"muster/node/agent/volume"
	"muster/node/volumes/mirror"
	"muster/node/volumes/wire"
)

// export lets one peer read some volumes, each on one stream. Published volumes share the stream of the first.
type export struct {
	*call
	ended   <-chan struct{}
	read    map[wire.Volume]bool // guarded by Server.mu
	readers *sync.WaitGroup
}

// serveExport keeps an export open until the leader closes the stream.
func (s *Server) serveExport(ctx context.Context, c *call) error {
	ended := make(chan struct{})
	var readers sync.WaitGroup
	defer readers.Wait() // they rely on the call's directories and locks
	s.mu.Lock()
	s.exports[c.Ticket] = export{c, ended, map[wire.Volume]bool{}, &readers}
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.exports, c.Ticket)
		close(ended)
	}()
	if err := c.out.Send(wire.Event{Result: new(c.describeHistory())}); err != nil {
		return err
	}
	_, err := c.in.Request()
	return errors.Join(err, context.Cause(ctx))
}

// redeemTicket returns the export that a request may read. A ticket works once for each volume, because every stream
// makes this node hash the volume and keep its index in memory.
func (s *Server) redeemTicket(peer string, r wire.Request) (export, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e, found := s.exports[r.Ticket]
	if !found || e.Peer != peer || len(r.Volumes) != 1 || !slices.Contains(e.Volumes, r.Volumes[0]) {
		return e, errors.New("the volume is not exported to this peer")
	}
	if e.read[r.Volumes[0]] || e.Operation == wire.Publish && len(e.read) > 0 {
		return e, errors.New("the ticket has already been used for this volume")
	}
	e.read[r.Volumes[0]] = true
	e.readers.Add(1)
	return e, nil
}

// serveRead sends an exported volume to the peer that is copying it.
func (s *Server) serveRead(ctx context.Context, conn net.Conn, peer string, r wire.Request) error {
	e, err := s.redeemTicket(peer, r)
	if err != nil {
		return err
	}
	defer e.readers.Done()
	root, err := openDirectory(e.volumes[slices.Index(e.Volumes, r.Volumes[0])].Dir)
	if err != nil {
		return err
	}
	defer root.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-e.ended:
			cancel()
			wire.Abort(conn)
		case <-ctx.Done():
		}
	}()
	paced, done := s.cfg.Pace(ctx, peer, conn)
	defer done()
	if e.Operation == wire.Publish {
		return s.sendPass(ctx, e.call, paced)
	}
	return mirror.Send(ctx, paced, root)
}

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

// receiveVolume does not trust the size that the source announces. It erases trash only for data that fits the volume,
// and the copy stops when the disk reaches its reserve.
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
	if r.Total > v.Size {
		return r, s.ensureSpace(v.Disk, r.Total-r.Present, diskspace.Sandboxes)
	}
	return r, s.ensureSpace(v.Disk, r.Total-r.Present, diskspace.Trash)
}

func (s *Server) dialSource(ctx context.Context, c *call, source wire.Volume) (_ io.ReadWriter, done func(), _ error) {
	conn, err := s.cfg.Dial(ctx, c.Peer)
	if err != nil {
		return nil, nil, err
	}
	stop := context.AfterFunc(ctx, func() { wire.Abort(conn) })
	paced, endPacing := s.cfg.Pace(ctx, c.Peer, conn)
	done = func() { stop(); endPacing(); wire.Abort(conn) }
	read := wire.Request{Operation: wire.Read, Ticket: c.Ticket, Volumes: []wire.Volume{source}}
	if err := wire.NewWriter(conn).Send(read); err != nil {
		done()
		return nil, nil, err
	}
	return paced, done, nil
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
