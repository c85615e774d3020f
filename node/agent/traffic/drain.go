package traffic

import (
	"net/netip"
	"time"

	"muster/isolate/network/ports"
)

const (
	// A task is out of rotation when the leader knows that it is stopping, and no client has connected for quietPeriod.
	// Clients that bypass the cluster's load balancing never stop connecting, hence rotationTimeout.
	quietPeriod     = time.Second
	rotationTimeout = 5 * time.Second

	transferPause   = 2 * time.Second  // the longest pause within a response
	responseTimeout = 20 * time.Second // how long a server may be silent after a request on a reused connection
	gapTimeout      = 2 * time.Second  // how long to wait for a gap between requests that keep arriving

	// transferRatio separates a transfer with flow control messages, as in HTTP/2, from a series of requests.
	transferRatio = 100
)

// Drain decides when a stopping task has finished its requests.
type Drain struct {
	UDP           bool // the task may have clients although it has no TCP socket
	OutOfRotation bool // the task no longer gets new connections

	connections map[[2]netip.AddrPort]*connection
	lastArrival time.Duration // when a client last connected, or the leader had not yet been informed
	lastRequest time.Duration // when a request that began in rotation was last in progress
}

// connection is the history of a connection since the task left rotation.
type connection struct {
	first, last ports.Socket
	late        bool // it was opened afterwards
	reused      bool // the client has sent data after a response
}

// Done processes a sample of the task's sockets, and reports whether the task can be stopped. now is the time since the
// drain began. announced is whether the leader knows that the task is stopping.
func (d *Drain) Done(now time.Duration, sockets []ports.Socket, announced bool) bool {
	if len(sockets) == 0 && !d.UDP {
		return true
	}
	if arrived := d.track(sockets); arrived || !announced {
		d.lastArrival = now
	}
	if !d.OutOfRotation {
		if now-d.lastArrival < quietPeriod && now < rotationTimeout {
			return false
		}
		d.OutOfRotation, d.lastRequest = true, now
	}
	gap := true
	for _, c := range d.connections {
		if !c.startsNewRequests() && inProgress(c.last) {
			d.lastRequest = now
			return false
		}
		gap = gap && !awaitsResponse(c.last)
	}
	return gap || now-d.lastRequest >= gapTimeout
}

// track updates the connections, and reports whether any is new.
func (d *Drain) track(sockets []ports.Socket) (arrived bool) {
	current := make(map[[2]netip.AddrPort]*connection, len(sockets))
	for _, s := range sockets {
		if s.State == ports.Listener {
			continue
		}
		key := [2]netip.AddrPort{s.Local, s.Remote}
		c := d.connections[key]
		if c == nil || !d.OutOfRotation {
			arrived = arrived || c == nil
			c = &connection{first: s, last: s, late: d.OutOfRotation && d.connections != nil}
		}
		c.reused = c.reused || c.last.Sent > c.first.Sent && s.Received > c.last.Received
		c.last, current[key] = s, c
	}
	d.connections = current
	return arrived
}

// startsNewRequests reports whether the client ignores that the task has left rotation. Waiting for such a client would
// only use up the time limit.
func (c *connection) startsNewRequests() bool {
	sent, received := c.last.Sent-c.first.Sent, c.last.Received-c.first.Received
	return c.late || c.reused && max(sent, received) < transferRatio*min(sent, received)
}

func inProgress(s ports.Socket) bool {
	undelivered := s.Unacknowledged > 1 && s.SinceSent < responseTimeout // a FIN counts as one byte
	return undelivered || awaitsResponse(s) || s.State&ports.Connected != 0 && s.SinceSent < transferPause
}

func awaitsResponse(s ports.Socket) bool {
	if s.State&ports.Connected == 0 || s.Received <= 1 { // a FIN counts as one byte
		return false
	}
	return s.Sent == 0 || (s.Unread > 1 || s.SinceReceived < s.SinceSent) && s.SinceReceived < responseTimeout
}
