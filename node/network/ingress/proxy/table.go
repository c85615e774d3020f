package proxy

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"muster/node/netmap"
	"muster/node/netmap/route"
)

// table holds the routes of one version of the network map. Only its atomic fields change after newTable.
type table struct {
	hosts    map[string][]*pool // routes by host name, sorted with the longest path first
	pools    map[poolKey]*pool
	backends map[netip.AddrPort]*backend
}

// poolKey identifies a route across versions of the map.
type poolKey struct {
	host, path string
	listen     uint16
}

func (k poolKey) String() string {
	if k.listen != 0 {
		return fmt.Sprintf("TCP port %d", k.listen)
	}
	return k.host + k.path
}

// pool is a route with its ready backends.
type pool struct {
	netmap.Route
	near, far []*backend // at the proxy's own site, and at other sites
	next      atomic.Uint32
}

func (p *pool) key() poolKey { return poolKey{p.Host, p.Path, p.Listen} }

type backend struct {
	address   string
	downUntil atomic.Pointer[time.Time] // set after a failure; other backends are preferred until then
}

// newTable builds the table for m. Backends that are also in the previous table keep their failure state.
func newTable(m *netmap.Map, previous *table) *table {
	t := &table{hosts: map[string][]*pool{}, pools: map[poolKey]*pool{}, backends: map[netip.AddrPort]*backend{}}
	for _, name := range slices.Sorted(maps.Keys(m.Services)) {
		for _, r := range m.Services[name].Routes {
			if m.IsClosedPort(r.Listen) {
				continue
			}
			p := &pool{Route: r}
			if t.pools[p.key()] != nil {
				continue // the scheduler rejects duplicate routes
			}
			// Start at a random backend, so that frequent table rebuilds do not favor the first backend.
			p.next.Store(rand.Uint32())
			t.addBackends(p, m, m.ForLocalClients(m.Services[name]), previous)
			if t.pools[p.key()] = p; r.Listen == 0 {
				t.hosts[r.Host] = append(t.hosts[r.Host], p)
			}
		}
	}
	for _, pools := range t.hosts {
		slices.SortFunc(pools, func(a, b *pool) int { return len(b.Path) - len(a.Path) })
	}
	return t
}

func (t *table) addBackends(p *pool, m *netmap.Map, s *netmap.Service, previous *table) {
	usable := netmap.Ready
	if s.Compose != nil { // its check may come from the image, and an unhealthy container is never replaced by default
		usable = s.UsableState()
	}
	for _, b := range s.Backends {
		address := netip.AddrPortFrom(b.Address, b.RoutePort(p.Route))
		if b.State != usable || !address.IsValid() || address.Port() == 0 {
			continue
		}
		if t.backends[address] == nil {
			t.backends[address] = previous.backends[address]
		}
		if t.backends[address] == nil {
			t.backends[address] = &backend{address: address.String()}
		}
		if b.Node == m.Self || m.SameSite(b.Node) {
			p.near = append(p.near, t.backends[address])
		} else {
			p.far = append(p.far, t.backends[address])
		}
	}
}

// hostPools returns the routes for a host name. If there is no exact match, it returns the routes of the matching
// wildcard name.
func (t *table) hostPools(host string) []*pool {
	if pools := t.hosts[host]; pools != nil {
		return pools
	}
	if _, parent, ok := strings.Cut(host, "."); ok {
		return t.hosts["*."+parent]
	}
	return nil
}

// servingPools is like hostPools, but falls back to the routes for any host.
func (t *table) servingPools(host string) []*pool {
	if pools := t.hostPools(host); pools != nil {
		return pools
	}
	return t.hosts[route.AnyHost]
}

// match returns the route for exactly this path, or else the one with the longest prefix in whole segments, or nil.
func (t *table) match(host, path string) *pool {
	for _, p := range t.servingPools(host) { // its marker sorts an exact path before the same prefix
		if exact, ok := strings.CutPrefix(p.Path, route.ExactPath); ok && exact == path {
			return p
		}
		if rest, ok := strings.CutPrefix(path, p.Path); ok && (rest == "" || rest[0] == '/') {
			return p
		}
	}
	return nil
}

// pick returns the next backend that has not been tried yet, or nil. It prefers backends that have not failed recently.
// As a second criterion, it prefers backends at the proxy's own site.
func (p *pool) pick(tried []*backend) *backend {
	var failed *backend
	turn := p.next.Add(1)
	for _, group := range [][]*backend{p.near, p.far} {
		for i := range group {
			b := group[(turn+uint32(i))%uint32(len(group))]
			switch until := b.downUntil.Load(); {
			case slices.Contains(tried, b):
			case until == nil || time.Now().After(*until):
				return b
			case failed == nil:
				failed = b
			}
		}
	}
	return failed
}
