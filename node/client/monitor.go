package client

import (
	"context"
	"fmt"
	"net/netip"
	"sync"
	"time"

	"muster/isolate/lib/backoff"
)

const (
	firstPingDelay = 250 * time.Millisecond // a short request needs no ping
	pingInterval   = time.Second
	minPingTimeout = 1500 * time.Millisecond
	maxPingTimeout = 15 * time.Second
	confirmTimeout = time.Second // minimum timeout of the last ping before a node is replaced
)

// errReplaced is the cause with which Monitor cancels its context.
var errReplaced = fmt.Errorf("%w: switching to another node", ErrDisconnected)

// Monitor returns a context for a subscription or a request at node, which must be the current one. The
// context is canceled when that node has been replaced, with a cause that wraps ErrDisconnected.
//
// A machine that is switched off closes no connections, so Monitor pings the node every second and replaces it if it is
// unresponsive while another one responds. It sends nothing while there is no other address to switch to.
//
// The caller must call stop, which also cancels the context.
func (c *Cluster) Monitor(ctx context.Context, node *Client) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var running sync.WaitGroup
	if c.canSwitch() {
		running.Go(func() {
			(&monitor{cluster: c, node: node}).run(ctx)
			cancel(errReplaced)
		})
	}
	return ctx, func() {
		cancel(nil)
		running.Wait()
	}
}

// canSwitch reports whether c has, or may later have, more than one machine to choose from.
func (c *Cluster) canSwitch() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	usesDNS := c.current.dialer != nil && !isIP(c.current.base.Hostname())
	return c.learning || len(c.all()) > 1 || usesDNS
}

// monitor watches one node. One goroutine owns it.
type monitor struct {
	cluster *Cluster
	node    *Client
	ip      netip.Addr    // the machine that first responded, if the node's address is a DNS name
	slowest time.Duration // a decaying maximum of the response times
}

// run returns when the node has been replaced or ctx is canceled.
func (m *monitor) run(ctx context.Context) {
	for pause := firstPingDelay; backoff.Sleep(ctx, pause); pause = pingInterval {
		if len(m.cluster.others(m.node)) > 0 || m.lastIP().IsValid() {
			m.check(ctx)
		}
		if m.ip.IsValid() && m.ip != m.lastIP() { // the name leads to another machine now
			m.node.Close()
			return
		}
		if m.cluster.Current() != m.node {
			return
		}
	}
}

func (m *monitor) lastIP() netip.Addr { return m.node.dialer.lastIP(m.node.base.Hostname()) }

// check pings the node, and replaces it if it has failed. A missed ping is not enough, because the client's own link
// may be congested or down. Another node must respond, and the node must then miss a second ping.
func (m *monitor) check(ctx context.Context) {
	timeout := min(minPingTimeout+4*m.slowest, maxPingTimeout)
	if m.ping(ctx, timeout) || ctx.Err() != nil {
		return
	}
	m.node.Close() // the other idle connections are probably stalled too

	next, err := m.cluster.find(ctx, m.cluster.searchOthers(m.node))
	if err != nil {
		m.ping(ctx, max(timeout, probeTimeout)) // a new connection may reach another address of a DNS name
		return
	}
	if m.ping(ctx, min(confirmTimeout+4*m.slowest+2*next.took, maxPingTimeout)) || ctx.Err() != nil {
		return
	}
	_, _ = m.cluster.use(ctx, m.node, next, reasonUnresponsive) // the node is replaced even after an error
}

// ping reports whether the node responds in time.
func (m *monitor) ping(ctx context.Context, timeout time.Duration) bool {
	began := time.Now()
	if ping(ctx, m.node.unprobed, m.node.base, timeout) != nil {
		return false
	}
	m.slowest = max(time.Since(began), m.slowest*7/8)
	if !m.ip.IsValid() {
		m.ip = m.lastIP()
	}
	return true
}
