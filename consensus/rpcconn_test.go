package consensus

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// oneStream is a raft.StreamLayer with a single stream, which is either accepted or dialed.
type oneStream struct {
	accepted, dialled chan net.Conn
	done              chan struct{}
}

func (s *oneStream) Accept() (net.Conn, error) {
	select {
	case c := <-s.accepted:
		return c, nil
	case <-s.done:
		return nil, net.ErrClosed
	}
}
func (s *oneStream) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	return <-s.dialled, nil
}
func (s *oneStream) Close() error   { close(s.done); return nil }
func (s *oneStream) Addr() net.Addr { return peerAddr("old") }

// Earlier versions use raft.NetworkTransport, and clusters are upgraded one node at a time.
func TestWireFormatMatchesNetworkTransport(t *testing.T) {
	entries := raft.AppendEntriesRequest{RPCHeader: as("a"), Term: 3, PrevLogEntry: 4, PrevLogTerm: 2, LeaderCommitIndex: 4, Entries: []*raft.Log{
		{Index: 5, Term: 3, Type: raft.LogCommand, Data: []byte(strings.Repeat("entry", 10_000)), AppendedAt: time.Unix(1, 2).UTC()}, {Index: 6, Term: 3, Type: raft.LogNoop},
	}}
	appended := raft.AppendEntriesResponse{RPCHeader: as("b"), Term: 3, LastLog: 6, Success: true}
	snapshot := raft.InstallSnapshotRequest{RPCHeader: as("a"), SnapshotVersion: 1, Term: 3, LastLogIndex: 9, Configuration: []byte("members"), Size: 8}
	installed := raft.InstallSnapshotResponse{RPCHeader: as("b"), Term: 3, Success: true}
	respond := func(t *testing.T, rpc raft.RPC) raft.RPCResponse {
		switch r := rpc.Command.(type) {
		case *raft.AppendEntriesRequest:
			if !reflect.DeepEqual(*r, entries) {
				t.Errorf("the received AppendEntries request differs from the one sent: %+v", r)
			}
			return raft.RPCResponse{Response: &appended}
		case *raft.InstallSnapshotRequest:
			if body, err := io.ReadAll(rpc.Reader); err != nil || string(body) != "registry" || !reflect.DeepEqual(*r, snapshot) {
				t.Errorf("the received snapshot differs from the one sent: %+v with body %q (error: %v)", r, body, err)
			}
			return raft.RPCResponse{Response: &installed}
		}
		return raft.RPCResponse{Response: &raft.RequestVoteResponse{}, Error: errors.New("no")}
	}
	check := func(t *testing.T, what string, err error, got, want any) {
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, %v", what, got, err)
		}
	}
	start := func(t *testing.T, asks bool) (old *raft.NetworkTransport, conn *rpcConn) {
		near, far := net.Pipe()
		layer := &oneStream{make(chan net.Conn, 1), make(chan net.Conn, 1), make(chan struct{})}
		if asks {
			layer.dialled <- far
		} else {
			layer.accepted <- far
		}
		t.Cleanup(func() { near.Close() })
		return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{Stream: layer, MaxPool: 1, MaxRPCsInFlight: 1, Timeout: time.Minute, Logger: newRaftLog(slog.New(slog.DiscardHandler))}), newRPCConn(near)
	}
	t.Run("it responds", func(t *testing.T) {
		old, conn := start(t, false)
		defer old.Close()
		go func() {
			for range 3 {
				rpc := <-old.Consumer()
				r := respond(t, rpc)
				rpc.Respond(r.Response, r.Error)
			}
		}()
		var a raft.AppendEntriesResponse
		check(t, "entries", conn.call(appendEntries, &entries, nil, &a), a, appended)
		var refused remoteError
		if err := conn.call(requestVote, &raft.RequestVoteRequest{RPCHeader: as("a")}, nil, new(raft.RequestVoteResponse)); !errors.As(err, &refused) || refused != "no" {
			t.Errorf("rejected RequestVote call returned %v, want the remote error \"no\"", err)
		}
		var i raft.InstallSnapshotResponse
		check(t, "snapshot", conn.call(installSnapshot, &snapshot, strings.NewReader("registry"), &i), i, installed)
	})
	t.Run("it asks", func(t *testing.T) {
		old, conn := start(t, true)
		defer old.Close()
		go func() {
			for range 3 {
				rpc, err := conn.request()
				if err != nil {
					t.Error(err)
					return
				}
				if err := conn.respond(respond(t, rpc)); err != nil {
					t.Error(err)
				}
			}
		}()
		var a raft.AppendEntriesResponse
		check(t, "entries", old.AppendEntries("b", "b", &entries, &a), a, appended)
		if err := old.RequestVote("b", "b", &raft.RequestVoteRequest{RPCHeader: as("a")}, new(raft.RequestVoteResponse)); err == nil || err.Error() != "no" {
			t.Errorf("rejected RequestVote call returned %v, want the remote error \"no\"", err)
		}
		var i raft.InstallSnapshotResponse
		check(t, "snapshot", old.InstallSnapshot("b", "b", &snapshot, &i, strings.NewReader("registry")), i, installed)
	})
}
