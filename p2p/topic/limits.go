package topic

import (
	"slices"

	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/time/rate"
)

const (
	messageRate  = 2 // per second
	messageBurst = 8
	seqnoSize    = 8
	maxPeerID    = 64 // bytes; encoding an ID takes quadratic time
)

type route struct{ author, sender peer.ID }

// limits filters messages before the router sees them. A validator would be too late, because the router first caches
// each message's author and number for two minutes. Authors are not verified yet, so each sender has its own limiters.
type limits map[route]*rate.Limiter

// filter removes the messages that are malformed, too frequent or not from a member.
func (l limits) filter(sender peer.ID, messages []*pb.Message, isMember func(peer.ID) bool) []*pb.Message {
	return slices.DeleteFunc(messages, func(m *pb.Message) bool {
		author := peer.ID(m.GetFrom())
		if len(author) > maxPeerID || len(m.GetSeqno()) != seqnoSize || !isMember(author) {
			return true
		}
		r := route{author, sender}
		if l[r] == nil {
			l[r] = rate.NewLimiter(messageRate, messageBurst)
		}
		return !l[r].Allow()
	})
}
