package marathon

import (
	"context"
	"net/http"
	"sync"
	"time"

	"muster/node/frameworks/placement"
)

// machinesFor is how long the list of nodes is cached. The web UI polls every few seconds.
const machinesFor = 10 * time.Second

// machines caches the list of nodes that run tasks.
type machines struct {
	mu   sync.Mutex
	at   time.Time
	list []placement.Machine
}

func (a *API) machines(ctx context.Context) []placement.Machine {
	if a.info.Machines == nil {
		return nil
	}
	if list := a.nodes.known(); list != nil {
		return list
	}
	list := a.info.Machines(ctx)
	if a.info.OfflineMachines != nil {
		list = append(list, a.info.OfflineMachines(list)...)
	}
	a.nodes.mu.Lock()
	defer a.nodes.mu.Unlock()
	a.nodes.list, a.nodes.at = list, time.Now()
	return list
}

// known returns the cached list, or nil if it has expired.
func (m *machines) known() []placement.Machine {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.at) > machinesFor {
		return nil
	}
	return m.list
}

func (a *API) holders(r *http.Request) placement.Holders {
	if a.info.Holders == nil {
		return nil
	}
	return a.info.Holders(r)
}
