package peers

import (
	"context"
	"math"
	"net"
	"sync"

	"muster/p2p/host"
)

// ownConns is how many connections a confined member can use regardless of other members. It exceeds the number that
// the member's transports keep idle.
const ownConns = 6

// Listener returns the listener of a mesh protocol whose server accepts maxConns connections. Beyond ownConns each, all
// confined members share half of them. Their further connections wait, without delaying those of other members.
func (p *Peers) Listener(protocol string, maxConns int) net.Listener {
	return newFairListener(p.mesh.Listener(protocol), p.IsConfined, maxConns)
}

type fairListener struct {
	net.Listener
	isConfined func(peer string) bool
	open       *host.ConcurrencyLimiter // includes the waiting connections
	shared     chan struct{}            // a semaphore
	admitted   chan net.Conn
	running    context.Context
	stop       context.CancelCauseFunc
}

func newFairListener(inner net.Listener, isConfined func(peer string) bool, maxConns int) *fairListener {
	l := &fairListener{
		Listener: inner, isConfined: isConfined, open: host.NewConcurrencyLimiter(maxConns/2, math.MaxInt),
		shared: make(chan struct{}, maxConns/2), admitted: make(chan net.Conn),
	}
	l.running, l.stop = context.WithCancelCause(context.Background())
	go func() { l.stop(l.acceptLoop()) }()
	return l
}

func (l *fairListener) acceptLoop() error {
	own := map[string]chan struct{}{} // semaphores by peer ID
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return err
		}
		switch peer := c.RemoteAddr().String(); {
		case !l.isConfined(peer):
			l.admit(c)
		case l.open.TryAcquire(peer):
			if own[peer] == nil {
				own[peer] = make(chan struct{}, ownConns)
			}
			go l.admitConfined(c, peer, own[peer])
		default:
			_ = c.Close() // the connection is being rejected
		}
	}
}

// admitConfined waits for one of the member's own slots, which it prefers, or for a shared one.
func (l *fairListener) admitConfined(c net.Conn, peer string, slots chan struct{}) {
	select {
	case slots <- struct{}{}:
	default:
		select {
		case slots <- struct{}{}:
		case l.shared <- struct{}{}:
			slots = l.shared
		case <-l.running.Done():
			_ = c.Close() // the listener is closed
			return
		}
	}
	l.admit(&countedConn{c, sync.OnceFunc(func() { <-slots; l.open.Release(peer) })})
}

func (l *fairListener) admit(c net.Conn) {
	select {
	case l.admitted <- c:
	case <-l.running.Done():
		_ = c.Close() // the listener is closed
	}
}

func (l *fairListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.admitted:
		return c, nil
	case <-l.running.Done():
		return nil, context.Cause(l.running)
	}
}

func (l *fairListener) Close() error {
	l.stop(net.ErrClosed)
	return l.Listener.Close()
}

type countedConn struct {
	net.Conn
	release func()
}

func (c *countedConn) Close() error {
	c.release()
	return c.Conn.Close()
}
