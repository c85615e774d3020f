package admin

import (
	"context"
	"net/http"
	"time"

	"muster/node/leader"
)

// ErrNotLeading is leader.ErrNotLeading.
var ErrNotLeading = leader.ErrNotLeading

// AwaitLeader waits until this node is the leader or knows a live leader, or until ctx is canceled. An election takes
// less than a second, so requests wait for it instead of failing.
func (l *Leader) AwaitLeader(ctx context.Context) {
	for ctx.Err() == nil {
		changed := l.mesh.Directory().Changed()
		if !l.terms.Current().Ended() {
			return
		}
		if known, ok := l.mesh.Directory().Leadership(); ok && known.Leader != l.mesh.ID() && !l.peers.Unresponsive(known.Leader) {
			return
		}
		select {
		case <-changed:
		case <-time.After(50 * time.Millisecond): // poll, because the master starts shortly after the announcement
		case <-ctx.Done():
		}
	}
}

// Commit calls propose, unless ctx is already canceled, and returns the result that propose passes to done.
//
// A proposal cannot be withdrawn, so Commit waits for the result even if ctx is canceled later. Otherwise the caller
// would release its lock, and the next change would be checked against a state that lacks this one. A leader that
// loses its quorum fails all pending proposals.
func Commit(ctx context.Context, propose func(done func(error))) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	result := make(chan error, 1)
	propose(func(err error) { result <- err })
	return <-result
}

type askerKey struct{}

// FromMembers wraps h and adds the requesting member, as authenticated by the mesh, to the request context. It also
// clears the deadlines. A large body can take minutes on a slow link, and the mesh closes the connection of an
// unresponsive member anyway.
func FromMembers(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		rc := http.NewResponseController(w)
		// Errors are ignored: if clearing the deadlines fails, later reads and writes fail too.
		_, _ = rc.SetReadDeadline(time.Time{}), rc.SetWriteDeadline(time.Time{})
		h.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), askerKey{}, r.RemoteAddr)))
	})
}

// Forwarder returns the member that forwarded a request, or "" if a client sent the request directly to this node.
func Forwarder(ctx context.Context) string {
	peer, _ := ctx.Value(askerKey{}).(string)
	return peer
}
