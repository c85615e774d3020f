package volumes

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"sync"

	"muster/node/volumes/wire"
)

// export lets one peer read a pass of some volumes on one stream.
type export struct {
	*call
	ended    chan struct{}
	redeemed bool // guarded by Server.mu
	readers  sync.WaitGroup
}

// serveExport keeps an export open until the leader closes the stream.
func (s *Server) serveExport(ctx context.Context, c *call) error {
	result := c.describeHistory()
	if !c.ForFill {
		result.Spacing = s.spacingOf(c)
	}
	e := &export{call: c, ended: make(chan struct{})}
	defer e.readers.Wait() // they rely on the call's directories and locks
	s.mu.Lock()
	s.exports[c.Ticket] = e
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.exports, c.Ticket)
		close(e.ended)
	}()
	if err := c.out.Send(wire.Event{Result: &result}); err != nil {
		return err
	}
	_, err := c.in.Request()
	return errors.Join(err, context.Cause(ctx))
}

// redeemTicket returns the export that a request may read. A ticket works once, because every stream makes this
// node hash the volumes.
func (s *Server) redeemTicket(peer string, r wire.Request) (*export, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e, found := s.exports[r.Ticket]
	if !found || e.Peer != peer || len(r.Volumes) != 1 || !slices.Contains(e.Volumes, r.Volumes[0]) {
		return nil, errors.New("the volume is not exported to this peer")
	}
	if e.redeemed {
		return nil, errors.New("the ticket has already been used")
	}
	e.redeemed = true
	e.readers.Add(1)
	return e, nil
}

// serveRead sends the exported volumes to the peer that is copying them.
func (s *Server) serveRead(ctx context.Context, conn net.Conn, peer string, r wire.Request) error {
	e, err := s.redeemTicket(peer, r)
	if err != nil {
		return err
	}
	defer e.readers.Done()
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
	return s.sendPass(ctx, e.call, paced)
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
