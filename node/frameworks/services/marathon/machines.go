package marathon

import (
	"net/http"
	"sync"
	"time"

	"muster/node/frameworks/placement"
)

// machinesFor is how long the nodes that are known are taken for those that there are: pages ask every few seconds.
const machinesFor = 10 * time.Second

// machines holds the nodes that run tasks.
type machines struct {
	mu   sync.Mutex
	at   time.Time
	list []placement.Machine
}

func (a *API) machines(r *http.Request) []placement.Machine {
	if a.info.Machines == nil {
		return nil
	}
	if list := a.nodes.known(); list != nil {
		return list
	}
	list := a.info.Machines(r.Context())
	a.nodes.mu.Lock()
	defer a.nodes.mu.Unlock()
	a.nodes.list, a.nodes.at = list, time.Now()
	return list
}

// known are those asked for not long ago, nil for none.
func (m *machines) known() []placement.Machine {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.at) > machinesFor {
		return nil
	}
	return m.list
}
