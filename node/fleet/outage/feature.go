package outage

import (
	"context"
	"net/http"
	"time"

	"muster/node/feature"
	"muster/node/problems"
	"muster/offers/core/agents"
	"muster/offers/registry"
)

// ReleasePath is the route that ends an outage by marking its nodes unreachable.
const ReleasePath = "/muster/v1/outage/release"

// Release is the response of POST ReleasePath.
type Release struct {
	Unresponsive int `json:"unresponsive"` // number of nodes; those whose timeouts have not expired are not marked yet
}

// Master is the part of master.Master that the feature uses.
type Master interface {
	Outage() agents.Outage
	NotifyCommitted(*registry.Op)
}

// Feature connects the master's outages to the API and the list of problems.
type Feature struct {
	master   Master
	releases *feature.Table[[]byte]
}

// New returns the feature.
func New(terms *feature.Terms, m Master) *Feature {
	return &Feature{m, feature.NewTable[[]byte](terms, agents.OutageStore)}
}

// Gauges implements feature.Feature.
func (*Feature) Gauges(func(string, float64)) {}

// Lead implements feature.Feature.
func (f *Feature) Lead(t *feature.Term) {
	t.OnCommit(func(op *registry.Op) {
		if agents.IsOutageRelease(op) {
			f.master.NotifyCommitted(op)
		}
	})
}

// Routes implements feature.Feature.
func (f *Feature) Routes() []feature.Route {
	return []feature.Route{{Pattern: "POST " + ReleasePath, Handle: feature.JSON(f.release), Forwarders: feature.Operators}}
}

func (f *Feature) release(r *http.Request) (any, error) {
	o := f.master.Outage()
	if o.Since.IsZero() {
		return nil, feature.Errorf(http.StatusConflict, "the leader is not delaying any replacements: see `muster status`")
	}
	return Release{o.Unresponsive}, f.releases.Update(r.Context(), func(tx *feature.Tx[[]byte]) error {
		now, err := time.Now().UTC().MarshalText()
		tx.Put(agents.OutageReleaseKey, now)
		return err
	})
}

// Observe adds the current outage to a snapshot.
func (f *Feature) Observe(_ context.Context, into *problems.Snapshot) error {
	into.Outage = problems.Outage(f.master.Outage())
	return nil
}
