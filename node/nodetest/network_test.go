package nodetest

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"time"
)

const (
	idleTimeout = 6 * time.Second        // the mesh closes a connection that is idle for this long
	window      = 256 << 10              // maximum bytes in flight in one direction of a stream
	resent      = 200 * time.Millisecond // TCP retransmits after this time plus one round trip
)

var (
	errReset   = errors.New("stream reset")
	errRefused = errors.New("connection refused")
)

// direction identifies the traffic from one node to another.
type direction struct{ from, to string }

// network simulates the streams between nodes. As with TCP, data sent during a partition is delivered when the
// partition heals, so messages from an isolated leader can arrive late. If the partition lasts too long, both ends
// close the stream.
type network struct {
	mu      sync.Mutex
	random  *rand.Rand
	cuts    map[direction]*time.Timer // active partitions; each timer closes the affected streams when it fires
	far     map[direction]time.Duration
	serving map[direction]func(net.Conn)
	dark    map[string]bool // nodes without power, whose host does not respond
	conns   map[*conn]struct{}
	healed  chan struct{} // closed when a partition heals or a node comes back
}

func newNetwork(seed uint64) *network {
	return &network{
		random: rand.New(rand.NewPCG(seed, 3)), cuts: map[direction]*time.Timer{}, far: map[direction]time.Duration{}, serving: map[direction]func(net.Conn){},
		dark: map[string]bool{}, conns: map[*conn]struct{}{}, healed: make(chan struct{}),
	}
}

// delay returns a packet's latency, which is usually small and occasionally large. Packets between distant sites may be
// lost and retransmitted.
func (n *network) delay(w direction) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	far := n.far[w]
	switch {
	case n.random.IntN(100) > 0:
		return far + time.Millisecond
	case far > 0:
		return 3*far + resent
	}
	return time.Duration(n.random.Int64N(int64(200 * time.Millisecond)))
}

// setRoundTrip sets the round-trip time between two nodes.
func (n *network) setRoundTrip(a, b string, trip time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.far[direction{a, b}], n.far[direction{b, a}] = trip/2, trip/2
}

func (n *network) open(w direction) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cuts[w] == nil
}

// cut blocks all traffic in one direction.
func (n *network) cut(w direction) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cuts[w] == nil {
		n.cuts[w] = time.AfterFunc(idleTimeout, func() { n.timeOut(w) })
		n.hold(w, true)
	}
}

func (n *network) heal(w direction) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if t := n.cuts[w]; t != nil {
		t.Stop()
		delete(n.cuts, w)
		n.hold(w, false)
		close(n.healed)
		n.healed = make(chan struct{})
	}
}

func (n *network) hold(w direction, on bool) {
	for c := range n.conns {
		if c.out.way == w {
			c.out.change(func() { c.out.held = on })
		}
	}
}

// timeOut closes the streams between two nodes at both ends.
func (n *network) timeOut(w direction) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		if c.out.way == w || c.in.way == w {
			c.fail()
			delete(n.conns, c)
		}
	}
}

// serve registers a node's handler for a protocol. A nil handler rejects streams.
func (n *network) serve(node, protocol string, take func(net.Conn)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.serving[direction{node, protocol}] = take
	delete(n.dark, node)
}

// ended reports whether a node's process is known to have exited, which requires that its host is reachable.
func (n *network) ended(from, to string) bool {
	time.Sleep(n.delay(direction{from, to}) + n.delay(direction{to, from}))
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.serving[direction{to, raftProtocol}] == nil && !n.dark[to] && n.cuts[direction{from, to}] == nil && n.cuts[direction{to, from}] == nil
}

// end simulates the exit of a node's process or, if silently is set, a power failure.
func (n *network) end(node string, silently bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.dark[node] = n.dark[node] || silently
	for w := range n.serving {
		if w.from == node {
			delete(n.serving, w)
		}
	}
	for c := range n.conns {
		if c.out.way.from != node {
			continue
		}
		if silently {
			c.leave(nil)
			time.AfterFunc(idleTimeout, c.fail)
		} else {
			c.leave(errReset)
		}
		delete(n.conns, c)
	}
}

// dial opens a stream. It blocks while the nodes are partitioned.
func (n *network) dial(ctx context.Context, from, to, protocol string) (*conn, error) {
	there, back := direction{from, to}, direction{to, from}
	for {
		n.mu.Lock()
		cut, healed := n.cuts[there] != nil || n.cuts[back] != nil, n.healed
		n.mu.Unlock()
		if !cut {
			break
		}
		select {
		case <-healed:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	trip := time.NewTimer(n.delay(there) + n.delay(back))
	defer trip.Stop()
	select {
	case <-trip.C:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	out, in := newFlow(n, there), newFlow(n, back)
	near, far := &conn{out: out, in: in}, &conn{out: in, in: out}
	n.mu.Lock()
	take := n.serving[direction{to, protocol}]
	if take != nil {
		n.conns[near], n.conns[far] = struct{}{}, struct{}{}
		out.held, in.held = n.cuts[there] != nil, n.cuts[back] != nil
	}
	n.mu.Unlock()
	if take == nil {
		return nil, errRefused
	}
	take(far)
	return near, nil
}

// conn is one end of a stream.
type conn struct{ out, in *flow }

func (c *conn) Read(b []byte) (int, error)  { return c.in.read(b) }
func (c *conn) Write(b []byte) (int, error) { return c.out.write(b) }
func (c *conn) LocalAddr() net.Addr         { return address(c.out.way.from) }
func (c *conn) RemoteAddr() net.Addr        { return address(c.out.way.to) }

// Close closes the stream gracefully, so that the other end can read the data already written. Reset discards that
// data.
func (c *conn) Close() error { c.forget(); c.leave(io.EOF); return nil }
func (c *conn) Reset() error { c.forget(); c.leave(errReset); return nil }

func (c *conn) forget() {
	n := c.out.net
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.conns, c)
}

// leave closes this end of the stream. If the error `last` is not nil, the other end receives it after the remaining
// data.
func (c *conn) leave(last error) {
	at := time.Now().Add(c.out.far + time.Millisecond)
	c.out.change(func() {
		if c.out.left {
			return
		}
		c.out.left = true
		if last == errReset {
			c.out.packets = nil
		}
		if last != nil {
			c.out.packets = append(c.out.packets, packet{at: at, err: last})
		}
	})
	c.in.change(func() { c.in.unread, c.in.packets, c.in.size = true, nil, 0 })
}

// fail breaks both directions at both ends.
func (c *conn) fail() {
	c.out.change(func() { c.out.broken = errReset })
	c.in.change(func() { c.in.broken = errReset })
}

func (c *conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.change(func() { c.in.readBy = t })
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.out.change(func() { c.out.writeBy = t })
	return nil
}

type address string

func (a address) Network() string { return "simulated" }
func (a address) String() string  { return string(a) }

// flow is one direction of a stream.
type flow struct {
	net *network
	way direction
	far time.Duration

	mu              sync.Mutex
	changed         chan struct{} // closed at the next change; nil if there is no waiter
	packets         []packet
	size            int   // total size of the queued packets, in bytes
	held            bool  // blocked by a partition
	left            bool  // the writer has closed its end
	unread          bool  // the reader has closed its end
	broken          error // returned to both the reader and the writer
	readBy, writeBy time.Time
}

type packet struct {
	at   time.Time // arrival time
	data []byte
	err  error // set instead of data in the final packet
}

func newFlow(n *network, w direction) *flow {
	n.mu.Lock()
	defer n.mu.Unlock()
	return &flow{net: n, way: w, far: n.far[w]}
}

func (f *flow) change(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
	f.tell()
}

func (f *flow) tell() {
	if f.changed != nil {
		close(f.changed)
		f.changed = nil
	}
}

// wait blocks until the flow's state changes or the earliest of the given times is reached. The caller must hold the
// lock.
func (f *flow) wait(times ...time.Time) {
	if f.changed == nil {
		f.changed = make(chan struct{})
	}
	changed := f.changed
	f.mu.Unlock()
	defer f.mu.Lock()
	var first time.Time
	for _, t := range times {
		if !t.IsZero() && (first.IsZero() || t.Before(first)) {
			first = t
		}
	}
	if first.IsZero() {
		<-changed
		return
	}
	t := time.NewTimer(time.Until(first))
	defer t.Stop()
	select {
	case <-changed:
	case <-t.C:
	}
}

func (f *flow) read(b []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for {
		now := time.Now()
		var arrives time.Time
		if len(f.packets) > 0 && !f.held {
			arrives = f.packets[0].at
		}
		switch {
		case f.unread:
			return 0, net.ErrClosed
		case f.broken != nil:
			return 0, f.broken
		case !f.readBy.IsZero() && !now.Before(f.readBy):
			return 0, os.ErrDeadlineExceeded
		case !arrives.IsZero() && !now.Before(arrives):
			return f.take(b)
		}
		f.wait(f.readBy, arrives)
	}
}

func (f *flow) take(b []byte) (int, error) {
	p := &f.packets[0]
	if p.err != nil {
		return 0, p.err
	}
	n := copy(b, p.data)
	if p.data = p.data[n:]; len(p.data) == 0 {
		f.packets = f.packets[1:]
	}
	f.size -= n
	f.tell()
	return n, nil
}

func (f *flow) write(b []byte) (int, error) {
	delay := f.net.delay(f.way)
	f.mu.Lock()
	defer f.mu.Unlock()
	for {
		now := time.Now()
		switch {
		case f.left:
			return 0, net.ErrClosed
		case f.broken != nil:
			return 0, f.broken
		case !f.writeBy.IsZero() && !now.Before(f.writeBy):
			return 0, os.ErrDeadlineExceeded
		case f.unread:
			return len(b), nil
		case f.size < window:
			at := now.Add(delay)
			if last := len(f.packets) - 1; last >= 0 && f.packets[last].at.After(at) {
				at = f.packets[last].at
			}
			f.packets = append(f.packets, packet{at: at, data: append([]byte(nil), b...)})
			f.size += len(b)
			f.tell()
			return len(b), nil
		}
		f.wait(f.writeBy)
	}
}

// listener adapts the streams of one protocol to a net.Listener.
type listener struct {
	node string
	in   chan net.Conn
	done chan struct{}
	once sync.Once
}

func (n *network) listen(node, protocol string) *listener {
	l := &listener{node: node, in: make(chan net.Conn, 64), done: make(chan struct{})}
	n.serve(node, protocol, func(c net.Conn) {
		select {
		case l.in <- c:
		case <-l.done:
			c.Close()
		}
	})
	return l
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.in:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error   { l.once.Do(func() { close(l.done) }); return nil }
func (l *listener) Addr() net.Addr { return address(l.node) }
