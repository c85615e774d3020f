package outage

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"muster/node/feature/featuretest"
	"muster/offers/core/agents"
	"muster/offers/registry"
)

type fakeMaster struct {
	outage    agents.Outage
	committed []*registry.Entry
}

func (m *fakeMaster) Outage() agents.Outage { return m.outage }

func (m *fakeMaster) NotifyCommitted(op *registry.Op) {
	m.committed = append(m.committed, op.UpdatedEntries()...)
}

func TestReleaseReachesMasterOnlyDuringOutage(t *testing.T) {
	m, terms := &fakeMaster{}, featuretest.Terms(featuretest.NewLog())
	f := New(terms, m)
	_, end := terms.Begin(t.Context(), 1, f)
	defer end()
	release := func(status, entries int) {
		t.Helper()
		w := httptest.NewRecorder()
		featuretest.Handler(f.Routes()).ServeHTTP(w, httptest.NewRequest(http.MethodPost, ReleasePath, nil))
		if w.Code != status || len(m.committed) != entries {
			t.Fatalf("got %d %s and the entries %v, want %d and %d entries", w.Code, w.Body, m.committed, status, entries)
		}
	}
	release(http.StatusConflict, 0)
	m.outage.Since = time.Now()
	release(http.StatusOK, 1)
	if err := new(time.Time).UnmarshalText(m.committed[0].Value); err != nil {
		t.Errorf("the next leader cannot read the release: %v", err)
	}
}
