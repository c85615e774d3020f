package leader

import (
	"cmp"
	"net/http"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

const memberBurst = 40 // requests

// MemberLimit limits how often each member can cause a write to the replicated state. The zero value is ready for use.
type MemberLimit struct {
	Interval time.Duration // average time between a member's requests, after a burst [1s]

	byPeer sync.Map // values are *rate.Limiter
}

// Allow counts a member's request. It returns an error if the request exceeds the limit.
func (l *MemberLimit) Allow(peer string) error {
	limiter, _ := l.byPeer.LoadOrStore(peer, rate.NewLimiter(rate.Every(cmp.Or(l.Interval, time.Second)), memberBurst))
	if !limiter.(*rate.Limiter).Allow() {
		return Errorf(http.StatusTooManyRequests, "this node has sent too many requests to the leader: try again later")
	}
	return nil
}

// WrapConfined returns a handler that applies the limit to confined members.
func (l *MemberLimit) WrapConfined(next Handler) Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		if from := SenderOf(r); from.Confined {
			if err := l.Allow(from.Peer); err != nil {
				return err
			}
		}
		return next(w, r)
	}
}
