package nodehistory

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/apitypes"
)

var midnight = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func hour(n int) time.Time { return midnight.Add(time.Duration(n) * time.Hour) }

// running describes a daemon that has started in hour n.
func running(n int, boot, version string) Observation {
	return Observation{Alive: true, Started: hour(n).Add(time.Duration(n)), Boot: boot, Version: version}
}

func nodeEvents(r record) (events []apitypes.NodeEvent) {
	for _, e := range r.Events {
		events = append(events, e.NodeEvent)
	}
	return events
}

func TestObservationsBecomeEvents(t *testing.T) {
	clockStep := running(7, "b", "2")
	clockStep.Started = clockStep.Started.Add(-5 * time.Minute)
	var r record
	for n, o := range []Observation{
		{}, running(1, "a", "1"), running(2, "a", "1"), {LastSeen: hour(2).Add(time.Minute)}, {}, running(5, "b", "1"),
		running(5, "b", "1"), running(7, "b", "2"), clockStep, running(500, "b", "2"), {},
	} {
		var changed bool
		if r, changed = r.observe(hour(n), o, 0); changed == slices.Contains([]int{0, 4, 6}, n) {
			t.Errorf("hour %d: changed is %v", n, changed)
		}
	}
	want := []apitypes.NodeEvent{
		{Kind: apitypes.NodeRestarted, Time: hour(2)},
		{Kind: apitypes.NodeOffline, Time: hour(2).Add(time.Minute), Until: hour(5)},
		{Kind: apitypes.NodeRebooted, Time: hour(5)},
		{Kind: apitypes.NodeUpgraded, Time: hour(7), Version: "2"},
		{Kind: apitypes.NodeRestarted, Time: hour(9)}, // the node's clock is in the future
		{Kind: apitypes.NodeOffline, Time: hour(10)},
	}
	if !slices.Equal(nodeEvents(r), want) {
		t.Errorf("got %v, want %v", r.Events, want)
	}
	if r, _ = r.observe(hour(1000), Observation{}, 0); !slices.Equal(nodeEvents(r), want[5:]) {
		t.Errorf("after a month: got %v, want only the ongoing outage", r.Events)
	}
}

func TestNodeThatStopsBeforeItsFirstObservationHasAHistory(t *testing.T) {
	stopped := running(0, "a", "1")
	stopped.Alive, stopped.LastSeen = false, hour(1)
	r, _ := record{}.observe(hour(2), stopped, 0)
	r, _ = r.observe(hour(3), running(2, "b", "1"), 0)
	want := []apitypes.NodeEvent{
		{Kind: apitypes.NodeOffline, Time: hour(1), Until: hour(3)},
		{Kind: apitypes.NodeRebooted, Time: hour(2)},
	}
	if !slices.Equal(nodeEvents(r), want) {
		t.Errorf("got %v, want %v", r.Events, want)
	}
}

func TestRecordOfHostileNodeIsBounded(t *testing.T) {
	var r record
	for n := range 100 {
		text := fmt.Sprint(n, strings.Repeat("<\x00", 1000))
		r, _ = r.observe(hour(n), running(n, "", text), time.Now().UnixMilli())
	}
	if encoded, err := json.Marshal(r); err != nil || len(encoded) > 8000 || len(r.Events) != maxEvents {
		t.Errorf("got %d events in %d bytes, %v", len(r.Events), len(encoded), err)
	}
}
