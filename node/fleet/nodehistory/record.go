package nodehistory

import (
	"slices"
	"time"

	"muster/node/apitypes"
)

// These limits keep a record below 8 KB, and an ordinary one below 3 KB.
const (
	retention = 7 * 24 * time.Hour
	maxEvents = 32
	maxText   = 64 // bytes; a node chooses its version and boot ID
)

// Observation is what the directory knows about a member. It is zero if the directory has no record.
type Observation struct {
	Alive    bool
	LastSeen time.Time
	Started  time.Time // of the daemon, by the node's clock
	Boot     string    // identifies the boot of the machine
	Version  string
}

type record struct {
	Started time.Time            `json:"started,omitzero"`
	Boot    string               `json:"boot,omitempty"`
	Version string               `json:"version,omitempty"`
	Events  []apitypes.NodeEvent `json:"events,omitempty"` // in the order of their observation
}

func isOngoing(e apitypes.NodeEvent) bool { return e.Kind == apitypes.NodeOffline && e.Until.IsZero() }

// recent returns a copy of the events that are within the limits.
func (r record) recent(now time.Time) []apitypes.NodeEvent {
	events := slices.DeleteFunc(slices.Clone(r.Events), func(e apitypes.NodeEvent) bool {
		return !isOngoing(e) && now.Sub(e.Time) > retention && now.Sub(e.Until) > retention
	})
	return events[max(0, len(events)-maxEvents):]
}

// observe returns the record after an observation, and whether it has changed.
func (r record) observe(now time.Time, o Observation) (record, bool) {
	next := r
	next.Events, now = slices.Clone(r.Events), now.UTC().Truncate(time.Second)
	ongoing := slices.IndexFunc(next.Events, isOngoing)
	if o.Alive || r.Started.IsZero() { // a new member may have stopped before its first observation
		next.Started, next.Boot, next.Version = o.Started.UTC(), truncate(o.Boot), truncate(o.Version)
	}
	switch {
	case !o.Alive && ongoing < 0 && !next.Started.IsZero(): // a new member is not offline before it has first started
		since := r.plausibleTime(o.LastSeen, now)
		next.Events = append(next.Events, apitypes.NodeEvent{Kind: apitypes.NodeOffline, Time: since})
	case o.Alive:
		if ongoing >= 0 {
			next.Events[ongoing].Until = now
		}
		next.Events = append(next.Events, r.restartEvents(next, r.plausibleTime(o.Started, now))...)
	}
	next.Events = next.recent(now)
	return next, !next.Started.Equal(r.Started) || next.Boot != r.Boot || next.Version != r.Version ||
		!slices.Equal(next.Events, r.Events)
}

func (r record) restartEvents(next record, at time.Time) (events []apitypes.NodeEvent) {
	if r.Started.IsZero() {
		return nil
	}
	if r.Boot != "" && next.Boot != "" && r.Boot != next.Boot {
		events = append(events, apitypes.NodeEvent{Kind: apitypes.NodeRebooted, Time: at})
	}
	if r.Version != next.Version {
		events = append(events, apitypes.NodeEvent{Kind: apitypes.NodeUpgraded, Time: at, Version: next.Version})
	}
	// After a step of its clock, a running daemon corrects its start time by whole minutes.
	if events == nil && next.Started.Sub(r.Started)%time.Minute != 0 {
		events = append(events, apitypes.NodeEvent{Kind: apitypes.NodeRestarted, Time: at})
	}
	return events
}

// plausibleTime returns t, or now if t cannot be the time of the next event. The node's clock may be wrong.
func (r record) plausibleTime(t, now time.Time) time.Time {
	t = t.UTC().Truncate(time.Second)
	if t.After(now) || now.Sub(t) > retention || len(r.Events) > 0 && t.Before(r.Events[len(r.Events)-1].Time) {
		return now
	}
	return t
}

// truncate limits a text, and replaces the characters that JSON would escape.
func truncate(text string) string {
	b := []byte(text[:min(len(text), maxText)])
	for i, c := range b {
		if c < ' ' || c > '~' || slices.Contains([]byte(`"\<>&`), c) {
			b[i] = '?'
		}
	}
	return string(b)
}
