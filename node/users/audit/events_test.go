package audit

import (
	"errors"
	"net/http/httptest"
	"testing"
	"time"

	"muster/node/feature"
	"muster/node/feature/featuretest"
)

func TestNodeCannotReportAnEvent(t *testing.T) {
	f := &Feature{stored: NewLog(featuretest.Leading(t, featuretest.NewLog()))}
	forged := []Record{{ID: "a", Names: "id=name", Event: EventInfo{Kind: "service", Owner: "/shop/web"}}}
	if _, err := f.appendBatch(httptest.NewRequest("POST", Path, nil), forged); err != nil {
		t.Fatal(err)
	}
	stored, err := f.stored.table.List()
	for _, r := range stored {
		if r.IsEvent() || r.Names != "" {
			t.Errorf("stored %+v", r)
		}
	}
	if err != nil || len(stored) != 1 {
		t.Errorf("got %v, %v", stored, err)
	}
}

func TestPositionsIncreaseAfterAClockWasAhead(t *testing.T) {
	terms := featuretest.Leading(t, featuretest.NewLog())
	if err := NewLog(terms).update(t.Context(), func(tx *feature.Tx[Record], x *index) {
		appendRecords(tx, x, []Record{{ID: "first"}}, time.Now().Add(time.Hour))
	}); err != nil {
		t.Fatal(err)
	}
	next := NewLog(terms)
	if err := errors.Join(
		next.appendUnverified(t.Context(), "worker", []Record{{ID: "second"}}),
		next.AppendEvents(t.Context(), []Record{{ID: "third", Event: EventInfo{Kind: "node"}}}),
	); err != nil {
		t.Fatal(err)
	}
	stored, err := next.table.List()
	positions := map[string]string{}
	for key, r := range stored {
		positions[r.ID] = Position(key)
	}
	if err != nil || positions["first"] >= positions["second"] || positions["second"] >= positions["third"] {
		t.Errorf("got %v, %v", positions, err)
	}
}
