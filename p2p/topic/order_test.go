package topic

import (
	"encoding/binary"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"
)

func TestForwardedMessagesCannotBeReplayed(t *testing.T) {
	o := order{}
	for _, step := range []struct {
		what   string
		sender peer.ID
		number uint64
		want   bool
	}{
		{"before any direct message", "other", 10, false},
		{"direct", "author", 10, true},
		{"forwarded", "other", 12, true},
		{"repeated", "other", 12, false},
		{"older", "other", 11, false},
		{"from a run with a later clock", "other", 1e9, false},
		{"direct, after a reboot with an earlier clock", "author", 1, true},
	} {
		if got := o.accept("author", step.sender, binary.BigEndian.AppendUint64(nil, step.number)); got != step.want {
			t.Errorf("%s: accepted = %v", step.what, got)
		}
	}
	if o.accept("author", "author", []byte{1}) {
		t.Error("accepted a malformed number")
	}
}
