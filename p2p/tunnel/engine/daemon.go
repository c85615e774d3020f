package engine

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/p2p/tunnel"
)

// daemonQueue is the number of bytes that may wait to be sent to the daemon.
const daemonQueue = 1 << 20

type relayedPacket struct {
	data [tunnel.MaxPacket]byte
	size int
}

var relayedPackets = sync.Pool{New: func() any { return new(relayedPacket) }}

// daemonLink is the tunnel's connection to the local daemon, which relays packets when there is no direct path.
type daemonLink struct {
	queue    atomic.Pointer[tunnel.Queue] // nil while no daemon is attached
	incoming chan *relayedPacket

	unknownAddresses, unknownSenders recentReports
	groupAddress                     atomic.Pointer[func(netip.Addr) netip.Addr] // see GroupAddresses
}

// send queues packets for a node, and returns the number of bytes that were not dropped.
func (l *daemonLink) send(packets [][]byte, node string) (sent uint64) {
	queue := l.queue.Load()
	if queue == nil || node == "" {
		return 0
	}
	for _, packet := range packets {
		if queue.Push(tunnel.Frame{Kind: tunnel.KindPacket, Node: node, Payload: packet}) {
			sent += uint64(len(packet))
		}
	}
	return sent
}

// serveControl accepts connections until ctx is done.
func (t *Tunnel) serveControl(ctx context.Context) {
	context.AfterFunc(ctx, func() { t.cfg.Control.Close() })
	for {
		conn, err := t.cfg.Control.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // the process is out of file descriptors
			time.Sleep(100 * time.Millisecond)
			continue
		}
		t.running.Go(func() { t.serveConnection(ctx, conn) })
	}
}

// serveConnection serves one connection to the control socket. I/O errors are not logged, because the client reports
// them.
func (t *Tunnel) serveConnection(ctx context.Context, conn net.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { conn.Close() })
	reader := tunnel.NewReader(conn, tunnel.MaxMessage)
	request, err := reader.Next()
	if err != nil {
		return
	}
	switch request.Kind {
	case tunnel.KindAttach:
		queue := tunnel.NewQueue(daemonQueue)
		t.running.Go(func() {
			defer cancel()
			_ = queue.Drain(ctx, conn)
		})
		t.daemon.queue.Store(queue)
		defer t.daemon.queue.CompareAndSwap(queue, nil)
		t.notePeersChanged()
		t.probeThroughDaemon()
		t.receiveFromDaemon(ctx, reader)
	case tunnel.KindStatus:
		_, _ = conn.Write(jsonFrame(request.Kind, t.Status()).Append(nil))
	case tunnel.KindProbe:
		_, _ = conn.Write(jsonFrame(request.Kind, t.Probe(ctx, request.Node)).Append(nil))
	}
}

func jsonFrame(kind tunnel.Kind, value any) tunnel.Frame {
	payload, _ := json.Marshal(value) // the protocol's types always encode
	return tunnel.Frame{Kind: kind, Payload: payload}
}

// probeThroughDaemon is called when the daemon has connected. It immediately probes the peers that have no direct path,
// because they can now be reached through the daemon.
func (t *Tunnel) probeThroughDaemon() {
	for _, p := range t.peerList() {
		if p.destinations.Load().daemon {
			p.sendProbes(flagSearch, viaDaemon)
		}
	}
}

func (t *Tunnel) receiveFromDaemon(ctx context.Context, reader *tunnel.Reader) {
	for {
		frame, err := reader.Next()
		if err != nil {
			return
		}
		switch frame.Kind {
		case tunnel.KindPacket:
			if t.device.Load() == nil {
				continue
			}
			packet := relayedPackets.Get().(*relayedPacket)
			packet.size = copy(packet.data[:], frame.Payload)
			select {
			case t.daemon.incoming <- packet:
			case <-ctx.Done():
				return
			}
		case tunnel.KindVoters:
			var voters []string
			if err := json.Unmarshal(frame.Payload, &voters); err != nil {
				t.cfg.Log.Warn("invalid list of voters from the daemon", "err", err)
			}
			t.observed.setVoters(voters)
		}
	}
}

// publishLoop reports the unreachable peers to the daemon, and saves the peers' endpoints, whenever they change.
func (t *Tunnel) publishLoop(ctx context.Context) {
	var reported []string
	var reportedTo *tunnel.Queue
	var save <-chan time.Time
	var saved []byte
	for {
		select {
		case <-ctx.Done():
			return
		case <-save:
			save, saved = nil, t.savePeers(saved)
			continue
		case <-t.peersChanged:
		}
		if save == nil {
			save = time.After(saveDelay)
		}
		queue, unreachable := t.daemon.queue.Load(), t.unreachable()
		if queue != nil && (queue != reportedTo || !slices.Equal(unreachable, reported)) {
			queue.Push(jsonFrame(tunnel.KindUnreachable, unreachable))
			reportedTo, reported = queue, unreachable
		}
	}
}
