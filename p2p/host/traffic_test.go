package host

import (
	"testing"

	"github.com/libp2p/go-libp2p/core/protocol"
)

func TestTrafficIsCountedByProtocol(t *testing.T) {
	c := newTraffic("/muster/c/")
	for _, p := range []protocol.ID{"/muster/c/removed/1", "/muster/c/removed/2", "/muster/c/raft", HelloProtocol, "/ipfs/id/1.0.0", ""} {
		c.LogSentMessageStream(10, p, "")
		c.LogRecvMessageStream(3, p, "")
	}
	want := []Traffic{
		{"hello", 10, 1, 3}, {"libp2p", 20, 2, 6}, {"raft", 10, 1, 3}, {"removed", 20, 2, 6},
	}
	got := c.all()
	if len(got) != len(want) {
		t.Fatalf("got %v, want %v", got, want)
	}
	for i := range got {
		if got[i] != want[i] {
			t.Errorf("got %v, want %v", got[i], want[i])
		}
	}
}
