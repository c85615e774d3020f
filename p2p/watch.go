package p2p

import (
	"context"
	"sync"
	"time"

	"muster/isolate/lib/backoff"
	"muster/p2p/identity"
)

// A node tracks the other workers only while a caller of AwaitDirectory needs them, because tracking is expensive. The
// node then asks the leader for updates about all members. If there is no leader, it connects to the members to check
// them itself.

const (
	watchFor       = time.Minute      // how long the directory is kept complete after AwaitDirectory
	feedTimeout    = 20 * time.Second // how long AwaitDirectory waits for a live leader's feed
	probeTimeout   = time.Second      // how long AwaitDirectory waits for the members when there is no leader
	startupTimeout = 3 * time.Second  // probe timeout just after startup; long enough to reach distant sites
	maxProbedPeers = 64
)

// watch records how long callers of AwaitDirectory still need the whole directory.
type watch struct {
	mu     sync.Mutex
	until  time.Time
	probed chan struct{} // closed when the current probe is done; nil if no probe has been needed
}

func (w *watch) ends() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.until
}

// renew keeps the directory complete for another watchFor period. It reports whether the previous period had already
// expired.
func (w *watch) renew(now time.Time) (lapsed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if lapsed = !now.Before(w.until); lapsed {
		w.probed = nil
	}
	w.until = now.Add(watchFor)
	return lapsed
}

// probe returns a channel that is closed when the current probe of the members is done. If the result start is true, no
// probe has been started yet, and the caller must run it.
func (w *watch) probe() (done chan struct{}, start bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if start = w.probed == nil; start {
		w.probed = make(chan struct{})
	}
	return w.probed, start
}

// forgetProbe discards the current probe, so that the next AwaitDirectory call without a leader starts a new one.
func (w *watch) forgetProbe() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.probed = nil
}

// AwaitDirectory blocks until the directory lists all members that this node can learn of, with their current liveness.
// The directory then stays complete for a minute.
//
// In a large cluster, this transfers every member's record. Call it only to serve a user's request, and never from code
// that runs on every node.
func (m *Mesh) AwaitDirectory(ctx context.Context) {
	if m.watch.renew(time.Now()) {
		backoff.Wake(m.refollow)
		backoff.Wake(m.redial)
	}
	ctx, cancel := context.WithTimeout(ctx, feedTimeout)
	defer cancel()
	for {
		changed := m.directory.Changed()
		if _, complete := m.directory.FeedState(time.Now()); complete {
			m.watch.forgetProbe()
			return
		}
		var probed <-chan struct{}
		if m.probing(time.Now()) {
			probed = m.startProbe(ctx)
		}
		select {
		case <-ctx.Done():
			return
		case <-probed:
			if m.probing(time.Now()) {
				return
			}
		case <-changed:
		}
	}
}

// probing reports whether this node must monitor the other members itself, because no leader reports on them.
func (m *Mesh) probing(now time.Time) bool {
	return now.Before(m.watch.ends()) && !m.directory.HasLiveLeader(now)
}

// startProbe connects to at most maxProbedPeers members to check whether they are alive, unless the current watch has
// already started a probe. The returned channel is closed when each of those members has responded or failed, or after
// a timeout.
func (m *Mesh) startProbe(ctx context.Context) <-chan struct{} {
	select {
	case <-m.host.Ready():
	case <-ctx.Done():
		return nil
	}
	done, start := m.watch.probe()
	if start && !m.host.Go(func(ctx context.Context) {
		defer close(done)
		ctx, cancel := context.WithTimeout(ctx, max(probeTimeout, startupTimeout-time.Since(m.created)))
		defer cancel()
		m.sessions.wakeAll()
		backoff.Wake(m.redial)
		var dials sync.WaitGroup
		for _, p := range m.probedPeers() {
			dials.Go(func() { _ = m.visit(ctx, p) }) // the directory records whether the member responded
		}
		dials.Wait()
	}) {
		close(done)
	}
	return done
}

// probedPeers returns the members that this node connects to while it is probing.
func (m *Mesh) probedPeers() []identity.PeerID {
	known := m.knownPeers()
	return known[:min(len(known), maxProbedPeers)]
}
