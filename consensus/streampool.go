package consensus

import (
	"errors"
	"maps"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// pooled is the maximum number of idle streams per peer.
const pooled = 3

// pool sends requests over one kind of connection (main or side) and reuses idle streams.
type pool struct {
	dial    func(raft.ServerAddress, time.Duration) (net.Conn, error)
	timeout func(raft.ServerAddress) time.Duration // timeout for a dial, or for the response to a small request

	mu    sync.Mutex
	idle  map[raft.ServerAddress][]*rpcConn
	lanes map[raft.ServerAddress]*lane
}

func newPool(
	dial func(raft.ServerAddress, time.Duration) (net.Conn, error), timeout func(raft.ServerAddress) time.Duration,
) *pool {
	return &pool{dial: dial, timeout: timeout, idle: map[raft.ServerAddress][]*rpcConn{}, lanes: map[raft.ServerAddress]*lane{}}
}

// call sends a request to a peer and reads the response, retrying if the stream is broken. After a peer restarts, all
// pooled streams to it are broken. Without the retry, an election or a leadership transfer could fail on such a stream.
// All Raft requests are safe to retry.
func (p *pool) call(peer raft.ServerAddress, kind byte, request, response any) error {
	_, err := p.timedCall(peer, kind, request, response)
	return err
}

// timedCall is like call, and also returns the round-trip time, which excludes the time to open a stream.
func (p *pool) timedCall(peer raft.ServerAddress, kind byte, request, response any) (time.Duration, error) {
	took, err := p.callOnce(peer, kind, request, response)
	for i := 0; i < pooled && errors.Is(err, errBroken); i++ {
		took, err = p.callOnce(peer, kind, request, response)
	}
	return took, err
}

func (p *pool) callOnce(peer raft.ServerAddress, kind byte, request, response any) (time.Duration, error) {
	conn, err := p.acquire(peer)
	if err != nil {
		return 0, err
	}
	began := time.Now()
	_ = conn.SetDeadline(p.deadline(peer, request)) // fails only on a broken stream, which the call then reports
	err = conn.call(kind, request, nil, response)
	took := time.Since(began)
	p.lane(peer).backOff.Store(isTimeout(err))
	var refused remoteError
	if err == nil || errors.As(err, &refused) {
		p.release(peer, conn)
	} else {
		_ = conn.Close()
	}
	return took, err
}

// timeoutBackoff is the factor by which the next request's timeout grows after a request has timed out. The regular
// timeouts adapt only to measured responses, so without this backoff a very slow peer would never be measured.
const timeoutBackoff = 3

// minBandwidth is the lowest throughput that timeouts allow for, in bytes per second. One TCP connection carries about
// 20 KB/s with a 700 ms round trip and 1% packet loss, and other streams share the connection.
const minBandwidth = 8 << 10

// TransferTime returns the time to allow for sending size bytes from one node to another.
func TransferTime(size int64) time.Duration {
	return time.Duration(size) * (time.Second / minBandwidth)
}

// deadline returns the response deadline for a request that is sent now. Larger requests get more time. Raft resends a
// timed-out request from the start, so with a fixed timeout a large request might never arrive. The longer timeout does
// not hide an unresponsive peer, because the connection to such a peer is closed.
func (p *pool) deadline(peer raft.ServerAddress, request any) time.Time {
	var size int64
	switch r := request.(type) {
	case *raft.AppendEntriesRequest:
		for _, e := range r.Entries {
			size += int64(len(e.Data))
		}
	case *raft.InstallSnapshotRequest:
		size = r.Size
	}
	timeout := p.timeout(peer)
	if p.lane(peer).backOff.Load() {
		timeout *= timeoutBackoff
	}
	return time.Now().Add(timeout + TransferTime(size))
}

// acquire returns an idle stream to a peer, or opens a new one.
func (p *pool) acquire(peer raft.ServerAddress) (*rpcConn, error) {
	p.mu.Lock()
	if idle := p.idle[peer]; len(idle) > 0 {
		conn := idle[len(idle)-1]
		p.idle[peer] = idle[:len(idle)-1]
		p.mu.Unlock()
		return conn, nil
	}
	p.mu.Unlock()
	conn, err := p.dial(peer, p.timeout(peer))
	p.lane(peer).dials.Add(1)
	if err != nil {
		return nil, err
	}
	return newRPCConn(conn), nil
}

func (p *pool) release(peer raft.ServerAddress, conn *rpcConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idle[peer]) < pooled {
		p.idle[peer] = append(p.idle[peer], conn)
	} else {
		_ = conn.Close()
	}
}

// retain closes the idle streams and deletes the lanes of nodes that are no longer members.
func (p *pool) retain(members []raft.Server) {
	var unused []*rpcConn
	p.mu.Lock()
	maps.DeleteFunc(p.lanes, func(peer raft.ServerAddress, _ *lane) bool {
		return !containsServer(members, raft.ServerID(peer))
	})
	for peer, idle := range p.idle {
		if !containsServer(members, raft.ServerID(peer)) {
			unused = append(unused, idle...)
			delete(p.idle, peer)
		}
	}
	p.mu.Unlock()
	for _, conn := range unused {
		_ = conn.Close() // the stream is usually broken already
	}
}

// lane tracks the requests to one peer on one connection.
type lane struct {
	turn     chan struct{} // semaphore that limits the peer to one heartbeat in flight
	timedOut atomic.Bool   // whether the last heartbeat timed out
	backOff  atomic.Bool   // whether the last request of any kind timed out
	dials    atomic.Uint64 // number of finished attempts to open a stream
}

func (p *pool) lane(peer raft.ServerAddress) *lane {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.lanes[peer] == nil {
		p.lanes[peer] = &lane{turn: make(chan struct{}, 1)}
	}
	return p.lanes[peer]
}
