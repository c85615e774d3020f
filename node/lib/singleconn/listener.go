package singleconn

import "net"

// Listener accepts Conn once, and then fails with net.ErrClosed. Closing it leaves Conn open.
type Listener struct {
	Conn     net.Conn
	Accepted bool
}

func (l *Listener) Accept() (net.Conn, error) {
	if l.Accepted {
		return nil, net.ErrClosed
	}
	l.Accepted = true
	return l.Conn, nil
}

func (l *Listener) Close() error   { return nil }
func (l *Listener) Addr() net.Addr { return l.Conn.LocalAddr() }
