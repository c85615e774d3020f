package consensus

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"math"
	"net"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"

	"muster/offers/registry"
)

// frame returns the wire encoding of a request.
func frame(t testing.TB, kind byte, request any) []byte {
	t.Helper()
	var b bytes.Buffer
	b.WriteByte(kind)
	if err := codec.NewEncoder(&b, &codec.MsgpackHandle{}).Encode(request); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func as(peer string) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(peer), Addr: []byte(peer)}
}

func group(t testing.TB, ops ...*registry.Op) []byte {
	t.Helper()
	b, err := encodeOps(ops)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// sendRaw opens a stream on behalf of the given peer and writes raw bytes to it. It reports whether a response arrived.
func (c *cluster) sendRaw(from, to string, raw []byte) (answered bool) {
	c.t.Helper()
	dialler := c.net.transport(from)
	defer dialler.Listener.Close()
	s, err := dialler.Dial(c.t.Context(), to)
	if err != nil {
		c.t.Fatal(err)
	}
	defer s.Close()
	if err := s.SetDeadline(time.Now().Add(2 * time.Second)); err != nil {
		c.t.Fatal(err)
	}
	if _, err := s.Write(raw); err != nil && !errors.Is(err, io.ErrClosedPipe) {
		c.t.Fatal(err)
	}
	n, err := s.Read(make([]byte, 1))
	var timeout net.Error
	if errors.As(err, &timeout) && timeout.Timeout() {
		c.t.Error("the server neither responded nor closed the stream")
	}
	return n > 0
}

// Each of these requests would corrupt the leader's log or crash its process. The leader must close the stream and
// continue unaffected.
func TestInvalidRequestsAreRejected(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.grow(3, 3, 0)
		leader := c.leader(time.Second)
		before := leader.Status()
		term, last := before.Term+1, before.LastIndex
		entries := func(entries ...*raft.Log) []byte {
			return frame(t, appendEntries, raft.AppendEntriesRequest{RPCHeader: as("evil"), Term: term, PrevLogEntry: last, PrevLogTerm: before.Term, Entries: entries})
		}
		entry := func(kind raft.LogType, data []byte) *raft.Log {
			return &raft.Log{Index: last + 1, Term: term, Type: kind, Data: data}
		}
		snapshot := func(size int64, configuration, body []byte) []byte {
			return append(frame(t, installSnapshot, raft.InstallSnapshotRequest{
				RPCHeader: as("evil"), SnapshotVersion: 1, Term: term, LastLogIndex: last + 9, LastLogTerm: term, Configuration: configuration, Size: size,
			}), body...)
		}
		members := raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: "evil", Address: "evil"}}})
		for name, raw := range map[string][]byte{
			"vote request with another node's ID":     frame(t, requestVote, raft.RequestVoteRequest{RPCHeader: as("n2"), Term: term, LastLogIndex: math.MaxUint64, LastLogTerm: math.MaxUint64, LeadershipTransfer: true}),
			"pre-vote request with another node's ID": frame(t, requestPreVote, raft.RequestPreVoteRequest{RPCHeader: as("n2"), Term: term}),
			"election request with another node's ID": frame(t, timeoutNow, raft.TimeoutNowRequest{RPCHeader: as("n2")}),
			"heartbeat with another node's ID":        frame(t, appendEntries, raft.AppendEntriesRequest{RPCHeader: as("n2"), Term: term}),
			"heartbeat without a sender ID":           frame(t, appendEntries, raft.AppendEntriesRequest{Term: term}),
			"the last possible term":                  frame(t, appendEntries, raft.AppendEntriesRequest{RPCHeader: as("evil"), Term: math.MaxUint64}),
			"members that cannot be decoded":          entries(entry(raft.LogConfiguration, []byte("garbage"))),
			"an operation that cannot be decoded":     entries(entry(raft.LogCommand, seal([]byte{groupVersion, 0, 0, 0, 0, 1, 0xff}))),
			"an entry without checksum":               entries(entry(raft.LogCommand, []byte{groupVersion, 1, 2, 3, 4, 5})),
			"an entry of an unknown type":             entries(entry(99, nil)),
			"peers in the legacy format":              entries(entry(raft.LogAddPeerDeprecated, []byte("x"))),
			"no entry":                                entries(nil),
			"entries with a gap":                      entries(&raft.Log{Index: last + 7, Term: term, Type: raft.LogNoop}),
			"a snapshot with undecodable members":     snapshot(1, []byte("garbage"), []byte{snapshotVersion}),
			"an invalid snapshot":                     snapshot(3, members, []byte("xyz")),
			"an endless snapshot":                     snapshot(math.MaxInt64, members, nil),
			"an unknown request":                      {77, 1, 2, 3},
			"a list with an oversized length":         append([]byte{appendEntries, 0x81, 0xa7}, "Entries\xdd\xff\xff\xff\xff\xc1"...),
		} {
			if c.sendRaw("evil", leader.cfg.Node, raw) {
				t.Errorf("the server responded to invalid request %s", name)
			}
			if now := leader.Status(); now.Role != Leader || now.Term != before.Term || now.LastIndex != last {
				t.Fatalf("invalid request %s changed the leader's role, term or last index: %+v", name, now)
			}
		}
		if err := propose(leader, memberOp("x")); err != nil {
			t.Error(err)
		}
	})
}

// FuzzRequest checks that every request that passes validation names its real sender and can be decoded.
func FuzzRequest(f *testing.F) {
	first := &raft.Log{Index: 1, Term: 1, Type: raft.LogCommand, Data: group(f, initOp())}
	members := raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "a"}}})
	f.Add(frame(f, appendEntries, raft.AppendEntriesRequest{RPCHeader: as("a"), Term: 1, Entries: []*raft.Log{first, {Index: 2, Term: 1, Type: raft.LogConfiguration, Data: members}}}))
	// This heartbeat arrives before Raft is running.
	f.Add(frame(f, appendEntries, raft.AppendEntriesRequest{RPCHeader: as("a"), Term: 1}))
	f.Add(frame(f, requestVote, raft.RequestVoteRequest{RPCHeader: as("a"), Term: 1}))
	f.Add(frame(f, requestPreVote, raft.RequestPreVoteRequest{RPCHeader: as("a"), Term: 1}))
	f.Add(frame(f, timeoutNow, raft.TimeoutNowRequest{RPCHeader: as("a")}))
	f.Add(append(frame(f, installSnapshot, raft.InstallSnapshotRequest{RPCHeader: as("a"), SnapshotVersion: 1, Term: 1, Configuration: members, Size: 1}), snapshotVersion))
	f.Add(binary.AppendUvarint([]byte{appendEntries}, math.MaxUint64))
	f.Fuzz(func(t *testing.T, raw []byte) {
		near, far := net.Pipe()
		s := newStreams("self", newNetwork().transport("self"), func(string) {}, nil)
		in := &rpcServer{streams: s, log: newRaftLog(slog.New(slog.DiscardHandler)), term: func() uint64 { return 0 }, calls: make(chan raft.RPC)}
		in.outdated = func(string) bool { return false }
		in.denyLeader = func(any) *raft.RPCResponse { return nil }
		conn, err := s.track(far, "a", func() {})
		if err != nil {
			t.Fatal(err)
		}
		ended := make(chan struct{})
		go func() { defer close(ended); in.serveOne(conn) }()
		go func() { _, _ = near.Write(raw); _ = near.Close() }()
		for {
			select {
			case rpc := <-in.calls:
				if h := rpc.Command.(raft.WithRPCHeader).GetRPCHeader(); string(h.ID) != "a" {
					t.Errorf("the RPC was delivered with sender ID %q, want a", h.ID)
				}
				if r, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
					for _, e := range r.Entries {
						if e.Type == raft.LogConfiguration {
							raft.DecodeConfiguration(e.Data) // panics on invalid data
						}
					}
				}
				rpc.Respond(nil, errors.New("no"))
			case <-ended:
				if err := s.Close(); err != nil && !strings.Contains(err.Error(), "closed") {
					t.Error(err)
				}
				return
			}
		}
	})
}

// Shutdown must wait for a running heartbeat handler, because the log is closed next and a heartbeat with a new term
// writes to the log.
func TestShutdownWaitsForInFlightHeartbeat(t *testing.T) {
	in, entered, goOn := new(rpcServer), make(chan struct{}), make(chan struct{})
	var closed atomic.Bool
	in.setHeartbeatHandler(func(raft.RPC) {
		close(entered)
		<-goOn
		if closed.Load() {
			t.Error("wrote to the log after it was closed")
		}
	})
	var both sync.WaitGroup
	both.Go(func() { in.dispatchHeartbeat(raft.RPC{}) })
	<-entered
	both.Go(func() {
		in.setHeartbeatHandler(nil)
		closed.Store(true)
	})
	// Wait until the shutdown blocks on the lock (expected) or completes (a bug).
	for !closed.Load() && in.heartbeatMu.TryRLock() {
		in.heartbeatMu.RUnlock()
		runtime.Gosched()
	}
	close(goOn)
	if both.Wait(); in.dispatchHeartbeat(raft.RPC{}) {
		t.Error("a heartbeat was dispatched after shutdown")
	}
}
