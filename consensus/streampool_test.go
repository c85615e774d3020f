package consensus

import (
	"bytes"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// slowLink is the receiving end of a link that carries 20 KB per second.
type slowLink struct{ net.Conn }

func (c slowLink) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b[:min(len(b), 2000)])
	time.Sleep(time.Duration(n) * time.Second / 20_000) // sleeps in virtual time
	return n, err
}

func TestLargeRequestsSucceedOverSlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dial := func(raft.ServerAddress, time.Duration) (net.Conn, error) {
			near, far := net.Pipe()
			t.Cleanup(func() { far.Close() })
			go func() {
				conn := newRPCConn(slowLink{far})
				for rpc, err := conn.request(); err == nil; rpc, err = conn.request() {
					if rpc.Reader != nil {
						_, err = io.Copy(io.Discard, rpc.Reader)
					}
					if conn.respond(raft.RPCResponse{Response: &raft.AppendEntriesResponse{Success: true}, Error: err}) != nil {
						return
					}
				}
			}()
			return near, nil
		}
		timeout := func(raft.ServerAddress) time.Duration { return 2500 * time.Millisecond }
		c := &raftTransport{main: newPool(dial, timeout), peers: map[raft.ServerID]contact{}}
		large := make([]byte, 1<<20)
		entries := &raft.AppendEntriesRequest{Entries: []*raft.Log{{Data: large}}}
		if err := c.main.call("far", appendEntries, entries, &raft.AppendEntriesResponse{}); err != nil {
			t.Errorf("AppendEntries failed: %v", err)
		}
		snapshot := &raft.InstallSnapshotRequest{Size: int64(len(large))}
		if err := c.InstallSnapshot("far", "far", snapshot, &raft.InstallSnapshotResponse{}, bytes.NewReader(large)); err != nil {
			t.Errorf("InstallSnapshot failed: %v", err)
		}
	})
}

func TestStreamsToFormerMembersAreClosed(t *testing.T) {
	c := &raftTransport{main: newPool(nil, nil), side: newPool(nil, nil), delays: &delays{}}
	for _, p := range []*pool{c.main, c.side} {
		streams := map[raft.ServerAddress]net.Conn{}
		for _, peer := range []raft.ServerAddress{"member", "former"} {
			streams[peer], _ = net.Pipe()
			p.lane(peer)
			p.release(peer, newRPCConn(streams[peer]))
		}
		c.retain([]raft.Server{{ID: "member"}})
		for peer, stream := range streams {
			open, want := stream.SetDeadline(time.Time{}) == nil, peer == "member"
			if open != want || (p.idle[peer] != nil) != want || (p.lanes[peer] != nil) != want {
				t.Errorf("%s: open is %v, with idle streams %v and lane %v", peer, open, p.idle[peer], p.lanes[peer])
			}
		}
	}
}
