package api

import (
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// limited is a listener with a limit on open connections. Once a quarter of the slots are in use, a container may hold
// only as many as remain free for others. When all are in use, the connection that has been idle for longest is closed.
type limited struct {
	net.Listener
	slots  chan struct{}
	caller Caller
	once   sync.Once
	done   chan struct{}

	mu    sync.Mutex
	held  map[string]int      // open connections by container; "" for other or unidentified clients
	idle  map[net.Conn]uint64 // idle connections, with the sequence number at which they became idle
	turns uint64
}

func newLimited(l net.Listener, n int, caller Caller) *limited {
	return &limited{Listener: l, slots: make(chan struct{}, n), caller: caller, done: make(chan struct{}), held: map[string]int{}, idle: map[net.Conn]uint64{}}
}

func (l *limited) Accept() (net.Conn, error) {
	for {
		if len(l.slots) == cap(l.slots) {
			l.evictIdle()
		}
		select {
		case l.slots <- struct{}{}:
		case <-l.done:
			return nil, net.ErrClosed
		}
		c, err := l.Listener.Accept()
		if err != nil {
			<-l.slots
			return nil, err
		}
		who := l.containerOf(c)
		if l.acquire(who) {
			return &limitedConn{Conn: c, release: func() { l.release(who) }}, nil
		}
		_ = c.Close() // the connection is rejected either way
		<-l.slots
	}
}

// trackState is the http.Server.ConnState hook. It records which connections are idle.
func (l *limited) trackState(c net.Conn, state http.ConnState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.turns++; state == http.StateNew || state == http.StateIdle {
		l.idle[c] = l.turns
	} else {
		delete(l.idle, c)
	}
}

// evictIdle closes the connection that has been idle for longest, if there is one.
func (l *limited) evictIdle() {
	var longest net.Conn
	l.mu.Lock()
	for c, since := range l.idle {
		if longest == nil || since < l.idle[longest] {
			longest = c
		}
	}
	delete(l.idle, longest)
	l.mu.Unlock()
	if longest != nil {
		_ = longest.Close() // the connection is discarded either way
	}
}

// containerOf returns the container that a connection comes from. It returns "" if there are enough free slots to skip
// the lookup, or if the client has already disconnected.
func (l *limited) containerOf(c net.Conn) string {
	if len(l.slots) <= cap(l.slots)/4 {
		return ""
	}
	who, _ := l.caller.of(c)
	return who
}

func (l *limited) acquire(who string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if who != "" && l.held[who] >= cap(l.slots)-len(l.slots) {
		return false
	}
	l.held[who]++
	return true
}

func (l *limited) release(who string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.held[who]--; l.held[who] == 0 {
		delete(l.held, who)
	}
	<-l.slots
}

func (l *limited) Close() error {
	l.once.Do(func() { close(l.done) })
	return l.Listener.Close()
}

type limitedConn struct {
	net.Conn
	once    sync.Once
	release func()
	begun   atomic.Bool // at least one byte has been read
}

// SetReadDeadline has no effect until the first byte has been read. The header timeout starts at that point.
func (c *limitedConn) SetReadDeadline(t time.Time) error {
	if !c.begun.Load() {
		return nil
	}
	return c.Conn.SetReadDeadline(t)
}

func (c *limitedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 && !c.begun.Load() {
		c.begun.Store(true)
		_ = c.SetReadDeadline(time.Now().Add(headerTimeout)) // if this fails, so does the next Read
	}
	return n, err
}

func (c *limitedConn) Close() error {
	err := c.Conn.Close()
	c.once.Do(c.release)
	return err
}

// maybeTLS is a connection that may or may not use TLS.
type maybeTLS interface{ TLS() *tls.ConnectionState }

func (c *limitedConn) TLS() *tls.ConnectionState {
	if c, ok := c.Conn.(maybeTLS); ok {
		return c.TLS()
	}
	return nil
}
