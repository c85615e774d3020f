package storage

import "testing"

// forEachCell visits every defined cell. TestTableIsComplete reports the others.
func forEachCell(visit func(from position, o observation, to position)) {
	for from, cells := range table {
		for o, to := range cells {
			visit(from, o, to)
		}
	}
}

// An undefined cell would read as unrecorded, and so drop the copy's record.
func TestTableIsComplete(t *testing.T) {
	for s := stateUnrecorded; s <= stateDeleting; s++ {
		if table[position{s, confirmed}] == nil {
			t.Errorf("the state %d has no row", s)
		}
	}
	for from, cells := range table {
		for o := range observationCount {
			if _, defined := cells[o]; !defined {
				t.Errorf("%+v has no cell for the observation %d", from, o)
			}
		}
	}
}

func TestTableLeadsOnlyToPositionsWithARow(t *testing.T) {
	forEachCell(func(from position, o observation, to position) {
		if table[to] == nil {
			t.Errorf("the observation %d leads from %+v to %+v, which has no row", o, from, to)
		}
	})
}

func TestNoObservationGivesACopyAnIndex(t *testing.T) {
	forEachCell(func(from position, o observation, to position) {
		if to.hasIndex() && !from.hasIndex() {
			t.Errorf("the observation %d leads from %+v to %+v", o, from, to)
		}
	})
}

func TestObservationsDeleteOnlyIncompleteAndUnusedCopies(t *testing.T) {
	forEachCell(func(from position, o observation, to position) {
		deletes := to.state == stateDeleting && from.state != stateDeleting
		hasNoData := from == incoming || (from.state == stateLive && o == neverCreated)
		if deletes && !hasNoData {
			t.Errorf("the observation %d deletes a copy at %+v", o, from)
		}
	})
}

// Only the judge or a user confirms a disputed copy. Even a task proves nothing, because it may be about to fail.
func TestNoObservationConfirmsADisputedCopy(t *testing.T) {
	forEachCell(func(from position, o observation, to position) {
		if from.trust == disputed && to.trust == confirmed && to != unrecorded {
			t.Errorf("the observation %d leads from %+v to %+v", o, from, to)
		}
	})
}
