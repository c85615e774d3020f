package groups

import (
	"context"
	"net/http"
	"time"

	"muster/node/agent/state"
	"muster/node/feature"
	"muster/offers/tenant"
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
		if !s.Nested {
			out.Settings[id] = tenant.Settings{ID: id, Allow: s.Allow, Pools: s.Pools, Egress: s.Egress, Project: s.Project}
		} else if s.Project {
			out.Settings[id] = tenant.Settings{ID: id, Nested: true, Project: true}
		}
	}
	return out, nil
}

// FetchDirectory returns the tenants and their allowances on any node. If the leader is unavailable, it uses
// the directory that this node has stored.
func (f *Feature) FetchDirectory(ctx context.Context, stored tenant.Directory) tenant.Directory {
	d := stored
	if f.cfg.HasLeader() {
		// A caller must not be able to select outdated settings by canceling its request.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fetchTimeout)
		defer cancel()
		request := feature.Request{Method: http.MethodGet, Path: allowancesPath}
		if current, err := feature.Call[tenant.Directory](ctx, f.cfg.Client, request, nil); err != nil {
			f.cfg.Log.Debug("failed to fetch the allowances of groups", "err", err)
		} else {
			d = current
		}
	}
	d.Secured = f.cfg.Secured()
	return d
}

// EntryGuard returns the guard for an agent. stored supplies the tenants while the leader is unavailable.
func (f *Feature) EntryGuard(tasks func(framework, executor string) []*state.Task, stored func() tenant.Directory) EntryGuard {
	directory := func(ctx context.Context) tenant.Directory { return f.FetchDirectory(ctx, stored()) }
	return EntryGuard{Directory: directory, Tasks: tasks}
}
