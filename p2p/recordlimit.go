package p2p

import (
	"errors"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"muster/p2p/directory"
)

// A confined member may change its record recordBurst times, and then once per recordInterval. The leader passes each
// change on to other nodes, so a flood would fill their uplinks.
const (
	recordBurst    = 100
	recordInterval = time.Second
)

var errTooManyRecords = errors.New("the member changes its record too often")

// recordLimits holds a *rate.Limiter for each confined member.
type recordLimits struct{ sync.Map }

// allowRecord counts an announcement against its signer's limit. Old records are free, because anyone can replay them.
func (m *Mesh) allowRecord(a *directory.Announcement, now time.Time) bool {
	stored := m.directory.RecordOf(a.Peer)
	if stored == nil || a.Sequence <= stored.Sequence || !m.directory.Confines(a.Signer) {
		return true
	}
	limiter, _ := m.recordLimits.LoadOrStore(a.Peer, rate.NewLimiter(rate.Every(recordInterval), recordBurst))
	return limiter.(*rate.Limiter).AllowN(now, 1)
}
