package images

import (
	"slices"
	"sync"
	"time"

	"muster/isolate/image/blob"
)

const (
	// pushIdleTimeout is how long the blobs of a push stay pinned after its last request.
	pushIdleTimeout = 10 * time.Minute
	// maxPinnedPushes limits the memory of pushPins. The oldest push loses its pins first.
	maxPinnedPushes = 256
)

// pushPins protects the blobs of unfinished pushes from eviction. A push consists of many requests, and nothing else
// refers to its blobs until the last one. It is safe for concurrent use.
type pushPins struct {
	mu     sync.Mutex
	pushes []*pinnedPush // oldest first
}

type pinnedPush struct {
	group string
	blobs []blob.Ref
	unpin func()
	idle  *time.Timer
}

func (p *pinnedPush) includes(group string, ref blob.Ref) bool {
	return p.group == group && slices.Contains(p.blobs, ref)
}

// begin pins all blobs of a push, including those that the store already has.
func (p *pushPins) begin(store *blob.Store, group string, blobs []blob.Ref) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.pushes) == maxPinnedPushes {
		oldest := p.pushes[0]
		p.releaseLocked(func(other *pinnedPush) bool { return other == oldest })
	}
	push := &pinnedPush{group: group, blobs: blobs, unpin: store.Pin(blobs...)}
	push.idle = time.AfterFunc(pushIdleTimeout, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.releaseLocked(func(other *pinnedPush) bool { return other == push })
	})
	p.pushes = append(p.pushes, push)
}

// extend restarts the timeout of a group's pushes that include a blob.
func (p *pushPins) extend(group string, ref blob.Ref) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, push := range p.pushes {
		if push.includes(group, ref) {
			push.idle.Reset(pushIdleTimeout)
		}
	}
}

// release unpins a group's pushes that include a blob.
func (p *pushPins) release(group string, ref blob.Ref) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.releaseLocked(func(push *pinnedPush) bool { return push.includes(group, ref) })
}

func (p *pushPins) releaseLocked(selects func(*pinnedPush) bool) {
	for _, push := range p.pushes {
		if selects(push) {
			push.idle.Stop()
			push.unpin()
		}
	}
	p.pushes = slices.DeleteFunc(p.pushes, selects)
}
