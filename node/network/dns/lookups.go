package dns

import (
	"context"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/offers/view"
)

const (
	lookupTimeout     = time.Second // total timeout for the host name lookups of one refresh
	lookupTTL         = time.Minute
	concurrentLookups = 16
)

// LookupCache fetches and caches the parts of a Cluster that are not in the leader's view. It is not safe for
// concurrent use. A failed lookup leaves the previous result in place.
type LookupCache struct {
	Host func(ctx context.Context, hostname string) ([]netip.Addr, error)
	Log  *slog.Logger

	hosts map[string]resolvedHost
}

type resolvedHost struct {
	addrs []netip.Addr
	at    time.Time
}

// Hostnames returns the addresses of the frameworks' hostnames. nodes maps the lower-case hostnames of the cluster's
// own machines to their addresses, because external DNS often cannot resolve them.
func (l *LookupCache) Hostnames(ctx context.Context, v *view.View, nodes map[string]netip.Addr) map[string][]netip.Addr {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	out, external := map[string][]netip.Addr{}, map[string]bool{}
	for _, f := range v.Frameworks() {
		name := f.GetFrameworkInfo().GetHostname()
		if ip, err := netip.ParseAddr(name); err == nil {
			out[name] = []netip.Addr{ip.Unmap()}
		} else if ip := nodes[strings.ToLower(name)]; ip.IsValid() && name != "" {
			out[name] = []netip.Addr{ip}
		} else if name != "" {
			external[name] = true
		}
	}
	var (
		g     errgroup.Group
		mu    sync.Mutex
		hosts = map[string]resolvedHost{}
	)
	g.SetLimit(concurrentLookups)
	for name := range external {
		g.Go(func() error {
			host := l.resolve(ctx, name)
			mu.Lock()
			defer mu.Unlock()
			hosts[name], out[name] = host, host.addrs
			return nil
		})
	}
	_ = g.Wait() // no goroutine returns an error
	l.hosts = hosts
	return out
}

func (l *LookupCache) resolve(ctx context.Context, name string) resolvedHost {
	host := l.hosts[name]
	if time.Since(host.at) < lookupTTL {
		return host
	}
	addrs, err := l.Host(ctx, name)
	if err != nil {
		l.Log.Debug("failed to resolve a framework's hostname", "hostname", name, "err", err)
		return resolvedHost{host.addrs, time.Now()}
	}
	for i, a := range addrs {
		addrs[i] = a.Unmap()
	}
	return resolvedHost{addrs, time.Now()}
}
