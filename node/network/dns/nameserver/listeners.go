package nameserver

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"sync"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"
)

// tcpGrace is how long established TCP connections can still send queries after a process stops serving a socket.
const tcpGrace = 500 * time.Millisecond

// listeners reads queries from sockets and passes them to a handler. It is not safe for concurrent use.
type listeners struct {
	handler dns.Handler
	log     *slog.Logger

	stop    context.CancelFunc // stops the running servers; nil before the first call to serve
	running sync.WaitGroup
}

// serve switches to serving the given sockets, or stops serving if there are none. The caller keeps ownership of the
// descriptors. No query is lost during the switch: queries that have been read are still answered, and unread queries
// stay in the socket's queue.
func (l *listeners) serve(all sockets) {
	if l.stop != nil {
		l.stop()
	}
	ctx, cancel := context.WithCancel(context.Background())
	l.stop = cancel
	for at, fd := range all {
		server, err := newDNSServer(at, fd)
		if err != nil {
			l.log.Warn("failed to serve DNS", "address", at.Address, "err", err)
			continue
		}
		server.Handler = l.handler
		l.running.Go(func() {
			// EINVAL means that SharePort has shut the listener down.
			if err := serveUntilDone(ctx, server); err != nil && !errors.Is(err, unix.EINVAL) {
				l.log.Warn("DNS server stopped", "address", at.Address, "err", err)
			}
		})
	}
}

// newDNSServer returns a DNS server that reads from a duplicate of the socket's file descriptor.
func newDNSServer(at endpoint, fd int) (*dns.Server, error) {
	duplicate, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(duplicate), "dns")
	defer file.Close()
	if at.TCP {
		streams, err := net.FileListener(file)
		return &dns.Server{Listener: streams}, err
	}
	packets, err := net.FilePacketConn(file)
	// Use a long read timeout, because a read that times out only wakes the process needlessly.
	const never = 24 * time.Hour
	return &dns.Server{PacketConn: packets, ReadTimeout: never, UDPSize: maxQuerySize}, err
}

func serveUntilDone(ctx context.Context, server *dns.Server) error {
	started, stopped := make(chan struct{}), make(chan struct{})
	server.NotifyStartedFunc = func() { close(started) }
	var err error
	go func() {
		defer close(stopped)
		err = server.ActivateAndServe()
	}()
	defer func() { <-stopped }() // Shutdown can return while that goroutine is still closing the socket
	for _, next := range []<-chan struct{}{started, ctx.Done()} {
		select {
		case <-stopped:
			return err
		case <-next:
		}
	}
	if server.Listener != nil {
		// Stop accepting first, because Shutdown drops a connection whose query has not arrived yet.
		if err := server.Listener.Close(); err != nil {
			return errors.Join(err, server.Shutdown())
		}
		select {
		case <-stopped:
			return nil
		case <-time.After(tcpGrace):
		}
	}
	return server.Shutdown()
}
