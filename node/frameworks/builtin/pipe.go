package builtin

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"
)

// pipe is an in-memory net.Listener for connections from within this process.
type pipe struct {
	conns chan net.Conn
	ended chan struct{}
	once  sync.Once
}

func newPipe() *pipe { return &pipe{conns: make(chan net.Conn), ended: make(chan struct{})} }

// transport returns a client's transport. It reuses the connections of a burst of concurrent calls, and closes them
// soon afterwards.
func (p *pipe) transport() *http.Transport {
	return &http.Transport{DialContext: p.dial, MaxIdleConnsPerHost: 128, IdleConnTimeout: 5 * time.Second}
}

func (p *pipe) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	here, there := net.Pipe()
	select {
	case p.conns <- there:
		return here, nil
	case <-p.ended:
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func (p *pipe) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.ended:
		return nil, net.ErrClosed
	}
}

func (p *pipe) Close() error {
	p.once.Do(func() { close(p.ended) })
	return nil
}

func (p *pipe) Addr() net.Addr { return &net.UnixAddr{Name: "services", Net: "unix"} }
