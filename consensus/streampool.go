package consensus

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// pooled is how many idle streams are kept to each peer.
const pooled = 3

// pool sends requests over the streams of one kind of connection, and keeps those for the next.
type pool struct {
	dial    func(raft.ServerAddress, time.Duration) (net.Conn, error)
	timeout time.Duration // for the response to a small request

	mu    sync.Mutex
	idle  map[raft.ServerAddress][]*rpcConn
	lanes map[raft.ServerAddress]*lane
}

func newPool(dial func(raft.ServerAddress, time.Duration) (net.Conn, error), timeout time.Duration) *pool {
	return &pool{dial: dial, timeout: timeout, idle: map[raft.ServerAddress][]*rpcConn{}, lanes: map[raft.ServerAddress]*lane{}}
}

// call sends a request to a peer and reads the response. A stream may turn out to be broken: when
// a peer has restarted, all that are kept to it are, and an election or a handover may not be lost
// to that. All of raft's requests can be repeated.
func (p *pool) call(peer raft.ServerAddress, kind byte, request, response any) error {
	err := p.callOnce(peer, kind, request, response)
	for i := 0; i < pooled && errors.Is(err, errBroken); i++ {
		err = p.callOnce(peer, kind, request, response)
	}
	return err
}

func (p *pool) callOnce(peer raft.ServerAddress, kind byte, request, response any) error {
	conn, err := p.take(peer)
	if err != nil {
		return err
	}
	_ = conn.SetDeadline(p.deadline(request)) // fails on a stream that is broken, as the call then does
	err = conn.call(kind, request, nil, response)
	var refused remoteError
	if err == nil || errors.As(err, &refused) {
		p.release(peer, conn)
	} else {
		_ = conn.Close()
	}
	return err
}

// slowestLine is how many bytes a second are counted on: one TCP connection carries some 20 KB over 700 ms
// with 1 % of its packets lost, and others share it.
const slowestLine = 8 << 10

// TransferTime is how long so many bytes may take from one node to another.
func TransferTime(size int64) time.Duration { return time.Duration(size) * (time.Second / slowestLine) }

// deadline is when a request that is sent now has to be answered. Raft sends again, and whole, what was not: without
// time for its bytes a large one would never arrive. A peer that falls silent meanwhile loses its connection.
func (p *pool) deadline(request any) time.Time {
	var size int64
	switch r := request.(type) {
	case *raft.AppendEntriesRequest:
		for _, e := range r.Entries {
			size += int64(len(e.Data))
		}
	case *raft.InstallSnapshotRequest:
		size = r.Size
	}
	return time.Now().Add(p.timeout + TransferTime(size))
}

// take returns an idle stream to a peer, or opens one.
func (p *pool) take(peer raft.ServerAddress) (*rpcConn, error) {
	p.mu.Lock()
	if idle := p.idle[peer]; len(idle) > 0 {
		conn := idle[len(idle)-1]
		p.idle[peer] = idle[:len(idle)-1]
		p.mu.Unlock()
		return conn, nil
	}
	p.mu.Unlock()
	conn, err := p.dial(peer, p.timeout)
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

// lane is how heartbeats to one peer fare on one connection.
type lane struct {
	turn     chan struct{} // full while one is under way: more would only wait behind it
	timedOut atomic.Bool   // the last one did
}

func (p *pool) lane(peer raft.ServerAddress) *lane {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.lanes[peer] == nil {
		p.lanes[peer] = &lane{turn: make(chan struct{}, 1)}
	}
	return p.lanes[peer]
}
