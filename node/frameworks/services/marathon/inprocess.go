package marathon

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"muster/node/feature"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
)

// This file serves the releases of projects, which the leader deploys through the handlers of this API.

// UpdateHandler returns a handler like that of PUT /v2/apps, for definitions that the scheduler has stored earlier.
func (a *API) UpdateHandler(u services.Update) feature.Handler {
	return a.wrapHandler(func(w http.ResponseWriter, r *http.Request) error {
		return a.deploy(w, r, func(*services.Scheduler, time.Time) (services.Update, error) {
			own := u
			own.Services = maps.Clone(u.Services) // submit may call this function twice, and modifies the map
			return own, nil
		})
	})
}

// Snapshot holds the state of some services at one time.
type Snapshot struct{ facts []serviceFacts }

// TakeSnapshot must run on the scheduler's goroutine. It omits the IDs that are not those of services.
func TakeSnapshot(s *services.Scheduler, now time.Time, ids []string) (out Snapshot) {
	for _, id := range ids {
		if st, exists := s.Status(now, id); exists {
			out.facts = append(out.facts, factsOf(s, now, st, embeds{assessment: true}))
		}
	}
	return out
}

// Views returns the unmasked views of a snapshot, with their tasks and assessments. Those name no other workloads,
// because they have no particular reader.
func (a *API) Views(ctx context.Context, snapshot Snapshot) (views []App) {
	var machines []placement.Machine
	if slices.ContainsFunc(snapshot.facts, func(f serviceFacts) bool { return f.assessed.Waiting }) {
		machines = a.machines(ctx)
	}

	away := a.unresponsive()
	for _, f := range snapshot.facts {
		v := viewOf(f.Status, embeds{tasks: true, failure: true})
		v.Assessment = f.assess(machines, nil, away)
		v.markUnavailable(away)
		if f.assessed.PastFailure {
			v.LastFailure = nil
		}
		views = append(views, v)
	}
	return views
}
