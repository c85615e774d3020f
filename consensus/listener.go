package consensus

import (
	"errors"
	"net"
	"sync"
	"time"
)

// sharedListener accepts incoming streams for the lifetime of Run and passes them to the current Raft instance. While
// no instance is running, it resets new streams so that peers do not wait for a timeout.
type front struct {
	l    net.Listener
	over chan struct{} // closed when the accept goroutine has exited

	mu  sync.Mutex
	now *door
}

func newFront(l net.Listener) *front {
	f := &front{l: l, over: make(chan struct{})}
	go f.accept()
	return f
}

func (f *front) accept() {
	defer close(f.over)
	for {
		conn, err := f.l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			time.Sleep(10 * time.Millisecond) // back off after a temporary resource shortage
			continue
		}
		f.mu.Lock()
		d := f.now
		f.mu.Unlock()
		if d == nil {
			reset(conn)
			continue
		}
		select {
		case d.in <- conn:
		case <-d.done:
			reset(conn)
		}
	}
}

// open returns a listener for a new Raft instance. The previous listener must already be closed.
func (f *front) open() net.Listener {
	d := &door{front: f, in: make(chan net.Conn), done: make(chan struct{})}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.now = d
	return d
}

func (f *front) close() error {
	err := f.l.Close()
	<-f.over
	if errors.Is(err, net.ErrClosed) {
		err = nil
	}
	return err
}

// raftListener is the net.Listener of one Raft instance.
type door struct {
	front *front
	in    chan net.Conn
	done  chan struct{}
	once  sync.Once
}

func (d *door) Accept() (net.Conn, error) {
	select {
	case c := <-d.in:
		return c, nil
	case <-d.done:
	case <-d.front.over:
	}
	return nil, net.ErrClosed
}

func (d *door) Close() error {
	d.once.Do(func() {
		d.front.mu.Lock()
		if d.front.now == d {
			d.front.now = nil
		}
		d.front.mu.Unlock()
		close(d.done)
	})
	return nil
}

func (d *door) Addr() net.Addr { return d.front.l.Addr() }
