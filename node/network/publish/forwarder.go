package publish

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"muster/isolate/lib/durable"
	"muster/isolate/network/cluster"
	"muster/node/netmap"
)

const listenRetry = 5 * time.Second // interval between attempts to open a port that is in use

var errReserved = errors.New("the port is reserved for the node itself")

// sockets opens sockets, which it may inherit from the previous process. A companion.Process implements it.
type sockets interface {
	Listen(network, address string) (net.Listener, error)
	UDP(key string, listen func() (*net.UDPConn, error)) (*net.UDPConn, error)
	Release(key string)
	Ready() error // makes the previous process exit
	IsReplaced() bool
}

// forwarder keeps the published ports of the network map open.
type forwarder struct {
	cfg     Config
	sockets sockets
	log     *slog.Logger

	wanted  atomic.Pointer[map[socketKey]target]
	running sync.WaitGroup

	// Owned by run.
	open   map[socketKey]func() // the function closes the socket
	status []Port

	addresses []netip.Addr // see expandDNSPort

	unrecordedSSHConflict bool // sshConflictFile could not be written
}

func newForwarder(cfg Config, s sockets, log *slog.Logger) *forwarder {
	f := &forwarder{cfg: cfg, sockets: s, log: log, open: map[socketKey]func(){}}
	f.wanted.Store(new(map[socketKey]target))
	return f
}

func (f *forwarder) targetOf(key socketKey) target {
	wanted := *f.wanted.Load()
	if _, exact := wanted[key]; !exact && key.port == dnsPort { // see expandDNSPort
		key.ip = netip.Addr{}
	}
	return wanted[key]
}

// run forwards traffic until ctx is done, and then waits for the open connections to finish.
func (f *forwarder) run(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	connections, abort := context.WithCancel(context.WithoutCancel(ctx))
	defer func() {
		cancel(nil)
		for _, closeSocket := range f.open {
			closeSocket()
		}
		f.drain(abort)
	}()
	if err := f.writeStatus(); err != nil {
		return err
	}
	changed, watchErr := make(chan struct{}, 1), make(chan error, 1)
	f.running.Go(func() { watchErr <- netmap.Watch(ctx, f.cfg.Dir, f.mapLoaded(changed)) })
	ready := sync.OnceValue(f.sockets.Ready)
	var retry <-chan time.Time
	for {
		select {
		case err := <-watchErr: // nil if ctx is done
			return err
		case <-changed:
		case <-retry:
		}
		if retry = nil; !f.updateSockets(connections) {
			retry = time.After(listenRetry)
		}
		if err := ready(); err != nil {
			return err
		}
	}
}

// mapLoaded returns the callback for netmap.Watch.
func (f *forwarder) mapLoaded(changed chan<- struct{}) func(*netmap.Map, error) {
	return func(m *netmap.Map, err error) {
		if err != nil {
			f.log.Warn("failed to load the network map; keeping the current ports", "err", err)
		} else {
			wanted := wantedPorts(m)
			if f.cfg.IPv6 {
				addIPv6Sockets(wanted)
			}
			f.wanted.Store(&wanted)
		}
		select {
		case changed <- struct{}{}:
		default:
		}
	}
}

// updateSockets opens and closes sockets to match the map. It returns false if a port has to be tried again.
func (f *forwarder) updateSockets(connections context.Context) (complete bool) {
	wanted, expanded := f.expandDNSPort(*f.wanted.Load())
	for key, closeSocket := range f.open {
		if _, ok := wanted[key]; !ok {
			closeSocket()
			delete(f.open, key)
		}
	}
	var status []Port
	complete = !expanded // the machine's addresses may change
	for key, t := range wanted {
		err := f.openSocket(connections, key)
		if errors.Is(err, syscall.EAFNOSUPPORT) && !t.port.Address.IsValid() { // see addIPv6Sockets
			continue
		}
		complete = complete && (err == nil || err == errReserved)
		if errors.Is(err, syscall.EADDRNOTAVAIL) { // the address belongs to another node
			continue
		}
		p := key.status(t.service, err)
		if status = append(status, p); err != nil && !slices.Contains(f.status, p) {
			f.log.Warn("failed to publish a port", "service", t.service, "port", key.port, "err", err)
		}
	}
	if status = slices.Compact(sorted(status)); !slices.Equal(status, f.status) {
		f.status = status
		if err := f.writeStatus(); err != nil {
			f.log.Warn("failed to write the status of the published ports", "err", err)
		}
	}
	return complete
}

func (f *forwarder) openSocket(connections context.Context, key socketKey) error {
	switch {
	case f.open[key] != nil:
	case f.cfg.isReserved(key, f.targetOf(key)):
		return errReserved
	case key.udp:
		name := "udp " + key.address()
		conn, err := f.sockets.UDP(name, func() (*net.UDPConn, error) { return listenUDP(key) })
		if err != nil {
			return err
		}
		f.yieldToKernel(conn, key)
		f.open[key] = func() { f.sockets.Release(name); conn.Close() }
		f.running.Go(func() { f.serveUDP(conn, key) })
	default:
		l, err := f.listenTCP(key)
		if err != nil {
			return err
		}
		f.yieldToKernel(l, key)
		f.open[key] = func() { l.Close() }
		f.running.Go(func() { f.serveTCP(connections, l, key) })
	}
	return nil
}

// yieldToKernel lets the kernel forward a socket's clients while the node has an instance.
func (f *forwarder) yieldToKernel(socket any, key socketKey) {
	if !f.cfg.Kernel {
		return
	}
	raw, err := socket.(syscall.Conn).SyscallConn()
	if err == nil {
		err = cluster.MarkForwarder(raw)
	}
	if err != nil {
		f.log.Warn("failed to mark a socket; its connections are relayed", "port", key.port, "err", err)
	}
}

func (f *forwarder) writeStatus() error {
	data, err := json.Marshal(f.status)
	if err != nil {
		return err
	}
	return durable.Swap(filepath.Join(f.cfg.Dir, statusFile), data, 0o600)
}
