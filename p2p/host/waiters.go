package host

import (
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
)

// connectWaiters lets a pending dial finish early when the peer connects to this node instead. A dial can hang until
// its timeout if the peer has moved or was down when the dial started.
type connectWaiters struct {
	mu      sync.Mutex
	waiting map[*waiter]struct{}
}

type waiter struct {
	peer      peer.ID
	onConnect func()
}

// await registers onConnect to be called when p connects. Calling leave unregisters it.
func (v *connectWaiters) await(p peer.ID, onConnect func()) (leave func()) {
	w := &waiter{p, onConnect}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.waiting == nil {
		v.waiting = map[*waiter]struct{}{}
	}
	v.waiting[w] = struct{}{}
	return func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		delete(v.waiting, w)
	}
}

func (v *connectWaiters) notify(p peer.ID) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for w := range v.waiting {
		if w.peer == p {
			w.onConnect()
		}
	}
}
