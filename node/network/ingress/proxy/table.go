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
	backends map[backendKey]*backend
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
	service string // the service's ID; empty for a Kubernetes Service

	regular    backendSet
	canaries   backendSet          // empty unless the route has a CanaryPercent
	byStickyID map[string]*backend // nil unless the route is Sticky
	next       atomic.Uint32
}

type backendSet struct {
	near, far []*backend // at the proxy's own site, and at other sites
}

func (p *pool) key() poolKey { return poolKey{p.Host, p.Path, p.Listen} }

// backendKey identifies a backend across versions of the map.
type backendKey struct {
	task    string
	address netip.AddrPort
}

type backend struct {
	task      string // see netmap.Backend.Task
	address   string
	stickyID  string
	downUntil atomic.Pointer[time.Time] // set after a failure; other backends are preferred until then
}

func (b *backend) failedRecently() bool {
	until := b.downUntil.Load()
	return until != nil && !time.Now().After(*until)
}

// newTable builds the table for m. Backends that are also in the previous table keep their failure state.
func newTable(m *netmap.Map, previous *table) *table {
	t := &table{hosts: map[string][]*pool{}, pools: map[poolKey]*pool{}, backends: map[backendKey]*backend{}}
	for _, name := range slices.Sorted(maps.Keys(m.Services)) {
		for _, r := range m.Services[name].Routes {
			if m.IsClosedPort(r.Listen) {
				continue
			}
			p := &pool{Route: r, service: m.Services[name].ID}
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
	if p.Sticky {
		p.byStickyID = map[string]*backend{}
	}
	for _, b := range s.Backends {
		address := netip.AddrPortFrom(b.Address, b.RoutePort(p.Route))
		if b.State != usable || !address.IsValid() || address.Port() == 0 {
			continue
		}

		key := backendKey{b.Task, address}
		if t.backends[key] == nil {
			t.backends[key] = previous.backends[key]
		}
		if t.backends[key] == nil {
			t.backends[key] = &backend{task: b.Task, address: address.String(), stickyID: stickyID(b.Task)}
		}
		p.add(t.backends[key], b.Canary, b.Node == m.Self || m.SameSite(b.Node))
	}
}

func (p *pool) add(b *backend, canary, near bool) {
	set := &p.regular
	if canary && p.CanaryPercent != nil {
		set = &p.canaries
	}
	if near {
		set.near = append(set.near, b)
	} else {
		set.far = append(set.far, b)
	}
	if p.Sticky {
		p.byStickyID[b.stickyID] = b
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
		if hasPathPrefix(path, p.Path) {
			return p
		}
	}
	return nil
}

// hasPathPrefix reports whether a path starts with a prefix in whole segments.
func hasPathPrefix(path, prefix string) bool {
	rest, ok := strings.CutPrefix(path, prefix)
	return ok && (rest == "" || rest[0] == '/')
}

// pick returns the next backend that has not been tried yet, or nil. It prefers backends that have not failed recently,
// then those that the request wants, and then those at the proxy's own site.
func (p *pool) pick(want preference, tried []*backend) *backend {
	if b := p.byStickyID[want.stickyID]; b != nil && !b.failedRecently() && !slices.Contains(tried, b) {
		return b
	}

	first, second := p.regular, p.canaries
	if want.canary {
		first, second = second, first
	}
	var failed *backend
	turn := p.next.Add(1)
	for _, group := range [][]*backend{first.near, first.far, second.near, second.far} {
		for i := range group {
			b := group[(turn+uint32(i))%uint32(len(group))]
			if slices.Contains(tried, b) {
				continue
			}
			if !b.failedRecently() {
				return b
			}
			if failed == nil {
				failed = b
			}
		}
	}
	return failed
}
