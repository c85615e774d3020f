package topic

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
)

func TestMessagesAreLimitedBeforeTheRouterCachesThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := limits{}
		for _, step := range []struct {
			what, author, sender string
			seqnoSize, want      int
		}{
			{"long number", "a", "a", 1000, 0},
			{"long author", strings.Repeat("a", 1000), "a", 8, 0},
			{"not a member", "outsider", "a", 8, 0},
			{"in another's name", "b", "a", 8, messageBurst},
			{"over the limit", "b", "a", 8, 0},
			{"same author, other sender", "b", "b", 8, messageBurst},
			{"same sender, other author", "a", "a", 8, messageBurst},
		} {
			sent := slices.Repeat([]*pb.Message{{From: []byte(step.author), Seqno: make([]byte, step.seqnoSize)}}, 100)
			got := l.filter(peer.ID(step.sender), sent, func(p peer.ID) bool { return p != "outsider" })
			if len(got) != step.want {
				t.Errorf("%s: %d messages passed, want %d", step.what, len(got), step.want)
			}
		}
	})
}
