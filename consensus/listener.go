package consensus

import (
	"errors"
	"net"
	"sync"
	"time"
)

// sharedListener accepts incoming streams for the lifetime of Run and passes them to the current Raft instance. While
// no instance is running, it resets new streams so that peers do not wait for a timeout.
type sharedListener struct {
	l    net.Listener
	over chan struct{} // closed when the accept goroutine has exited

	mu      sync.Mutex
	current *raftListener
}

func newSharedListener(l net.Listener) *sharedListener {
	f := &sharedListener{l: l, over: make(chan struct{})}
	go f.accept()
	return f
}

func (f *sharedListener) accept() {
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
		d := f.current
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
func (f *sharedListener) open() net.Listener {
	d := &raftListener{front: f, in: make(chan net.Conn), done: make(chan struct{})}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.current = d
	return d
}

func (f *sharedListener) close() error {
	err := f.l.Close()
	<-f.over
	if errors.Is(err, net.ErrClosed) {
		err = nil
	}
	return err
}

// raftListener is the net.Listener of one Raft instance.
type raftListener struct {
	front *sharedListener
	in    chan net.Conn
	done  chan struct{}
	once  sync.Once
}

func (d *raftListener) Accept() (net.Conn, error) {
	select {
	case c := <-d.in:
		return c, nil
	case <-d.done:
	case <-d.front.over:
	}
	return nil, net.ErrClosed
}

func (d *raftListener) Close() error {
	d.once.Do(func() {
		d.front.mu.Lock()
		if d.front.current == d {
			d.front.current = nil
		}
		d.front.mu.Unlock()
		close(d.done)
	})
	return nil
}

func (d *raftListener) Addr() net.Addr { return d.front.l.Addr() }
