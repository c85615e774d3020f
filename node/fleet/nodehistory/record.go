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

// maxStartDelay is how long after its start a daemon is observed at the latest, including an election.
const maxStartDelay = time.Minute

// Observation is what the directory knows about a member. It is zero if the directory has no record.
type Observation struct {
	Alive    bool
	LastSeen time.Time
	Started  time.Time // of the daemon, by the node's clock
	Boot     string    // identifies the boot of the machine
	Version  string

	lostAt time.Time // the voters' last contact with the stored run of the daemon, while there was no leader
}

type record struct {
	Started time.Time `json:"started,omitzero"`
	Boot    string    `json:"boot,omitempty"`
	Version string    `json:"version,omitempty"`
	Events  []event   `json:"events,omitempty"` // in the order of their observation

	Name    string    `json:"name,omitempty" since:"8,optional"`
	Removed time.Time `json:"removed,omitzero" since:"8,optional"`
}

// event is a stored NodeEvent. See Change.Serial.
type event struct {
	apitypes.NodeEvent
	Serial    int64 `json:"serial,omitempty" since:"8,optional"`
	EndSerial int64 `json:"endSerial,omitempty" since:"8,optional"`
}

func (r record) lastSerial() (serial int64) {
	for _, e := range r.Events {
		serial = max(serial, e.Serial, e.EndSerial)
	}
	return serial
}

func isOngoing(e event) bool { return e.Kind == apitypes.NodeOffline && e.Until.IsZero() }

// recent returns a copy of the events that are within the limits.
func (r record) recent(now time.Time) []event {
	events := slices.DeleteFunc(slices.Clone(r.Events), func(e event) bool {
		return !isOngoing(e) && now.Sub(e.Time) > retention && now.Sub(e.Until) > retention
	})
	return events[max(0, len(events)-maxEvents):]
}

// observe returns the record after an observation, and whether it has changed. New events get the serial.
func (r record) observe(now time.Time, o Observation, serial int64) (record, bool) {
	next := r
	next.Events, now = slices.Clone(r.Events), now.UTC().Truncate(time.Second)
	if o.Alive || r.Started.IsZero() { // a new member may have stopped before its first observation
		next.Started, next.Boot, next.Version = o.Started.UTC(), truncate(o.Boot), truncate(o.Version)
	}
	var restarts []apitypes.NodeEvent
	if o.Alive {
		restarts = r.restartEvents(next, r.plausibleTime(o.Started, now))
	}

	var lastSeen time.Time
	isNew := next.Started.IsZero() // a new member is not offline before it has first started
	switch {
	case !o.Alive && !isNew:
		lastSeen = slices.MaxFunc([]time.Time{o.LastSeen, o.lostAt, time.Unix(0, 0)}, time.Time.Compare)
	case len(restarts) > 0:
		lastSeen = o.lostAt // without a restart, the voter may have been the one that was cut off
	}
	if !lastSeen.IsZero() && !slices.ContainsFunc(next.Events, isOngoing) {
		outage := apitypes.NodeEvent{Kind: apitypes.NodeOffline, Time: r.plausibleTime(lastSeen, now)}
		next.Events = append(next.Events, event{NodeEvent: outage, Serial: serial})
	}

	if ongoing := slices.IndexFunc(next.Events, isOngoing); ongoing >= 0 && o.Alive {
		outage := &next.Events[ongoing]
		outage.Until = now
		outage.EndSerial = serial
		// A daemon that started just now has ended the outage. One that started earlier was still cut off.
		if len(restarts) > 0 && now.Sub(restarts[0].Time) < maxStartDelay && !restarts[0].Time.Before(outage.Time) {
			outage.Until = restarts[0].Time
		}
	}
	for _, e := range restarts {
		next.Events = append(next.Events, event{NodeEvent: e, Serial: serial})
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
