package client

import (
	"context"
	"crypto/tls"
	"net"
	"sync/atomic"
	"syscall"
	"time"
)

// peerActivity counts the signs of life of one IP address and port, on all connections of a dialer.
type peerActivity struct {
	reads     atomic.Uint64 // reads that have returned data, even if that is only a part of a TLS record
	accepts   atomic.Uint64 // TCP handshakes, which the peer's kernel completes however busy the daemon is
	roundTrip atomic.Int64  // duration of the latest handshake
}

func (d *dialer) activityOf(address string) *peerActivity {
	if d == nil { // the caller has supplied the transport
		return &peerActivity{}
	}
	activity, _ := d.activity.LoadOrStore(address, &peerActivity{})
	return activity.(*peerActivity)
}

// connectTCP opens a connection that counts toward its peer's activity.
func (d *dialer) connectTCP(ctx context.Context, address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	began := time.Now()
	conn, err := d.dialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}

	activity := d.activityOf(conn.RemoteAddr().String())
	activity.roundTrip.Store(int64(time.Since(began)))
	activity.accepts.Add(1)
	return &countedConn{conn, activity}, nil
}

// sendProgress returns a number that grows while the peer acknowledges the data on a connection of connectTCP. It is 0
// if the system does not report that.
func sendProgress(conn net.Conn) (progress int64) {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	if counted, ok := conn.(*countedConn); ok {
		conn = counted.Conn
	}
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return 0
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return 0
	}
	_ = raw.Control(func(fd uintptr) { progress, _ = socketProgress(fd) }) // the probes remain as signs of life
	return progress
}

type countedConn struct {
	net.Conn
	activity *peerActivity
}

func (c *countedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.activity.reads.Add(1)
	}
	return n, err
}
