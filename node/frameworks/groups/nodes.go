package groups

import (
	"context"
	"net/http"
	"time"

	"muster/node/frameworks/tenant"
	"muster/node/leader"
)

const (
	// allowancesPath is where the leader gives members the names and allowances of the tenants.
	allowancesPath = "/muster/v1/group-allowances"
	fetchTimeout   = 3 * time.Second
)

func (f *Feature) serveAllowances(*http.Request) (any, error) {
	d := f.Directory()
	out := tenant.Directory{Settings: tenant.Groups{}, Tenants: d.Tenants}
	for id, s := range d.Settings {
		out.Settings[id] = tenant.Settings{ID: id, Allow: s.Allow, Pools: s.Pools}
	}
	return out, nil
}

// FetchDirectory returns the tenants and their allowances on any node. If the leader is unavailable or predates group
// settings, it uses the leader's last response. Without one, the groups of a secured cluster have no allowances.
func (f *Feature) FetchDirectory(ctx context.Context) tenant.Directory {
	if f.cfg.HasLeader() {
		// A caller must not be able to select an outdated response by canceling its request.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fetchTimeout)
		defer cancel()
		request := leader.Request{Method: http.MethodGet, Path: allowancesPath}
		if d, err := leader.Call[tenant.Directory](ctx, f.cfg.Client, request, nil); err != nil {
			f.cfg.Log.Debug("failed to fetch the allowances of groups", "err", err)
		} else {
			f.mu.Lock()
			f.fetched = d
			f.mu.Unlock()
		}
	}
	f.mu.Lock()
	d := f.fetched
	f.mu.Unlock()
	d.Secured = f.cfg.Secured()
	return d
}
