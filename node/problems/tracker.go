package problems

import (
	"cmp"
	"maps"
	"time"
)

const (
	loopCrashes   = 3                // this many crashes in a row are a crash loop
	stableAfter   = 10 * time.Minute // the exit of a task that ran for this long does not start a loop
	minQuiet      = 2 * time.Minute  // see crashHistory.expired
	addressNotice = 15 * time.Minute // how long a change of address is listed
)

// Tracker finds problems in a series of snapshots. The zero value is ready to use.
type Tracker struct {
	started   map[problemKey]time.Time
	crashes   map[crashKey]crashHistory // nil until the services have been read once
	addresses map[string]addressHistory // by peer ID

	unconfirmed []Problem
}

type problemKey struct {
	kind       Kind
	subject    Subject
	node, part string
}

// Update returns the current problems, most severe first. Each keeps its start time for as long as it lasts.
func (t *Tracker) Update(s *Snapshot) []Problem {
	t.trackCrashes(s)
	found := append(applyRules(s, t.crashes), t.trackAddresses(s)...).linkNodes()

	// During a rollout, most findings are unconfirmed, so those stay in place.
	t.unconfirmed = found[:0]
	started := make(map[problemKey]time.Time, len(found))
	var current []Problem
	for _, p := range found {
		key := problemKey{p.Kind, p.Subject, cmp.Or(p.NodeID, p.Node), p.part}
		if since, known := t.started[key]; known {
			p.Since = since
		}
		if p.Since.IsZero() || p.Since.After(s.Time) {
			p.Since = s.Time
		}
		if started[key] = p.Since; s.Time.Sub(p.Since) >= p.grace {
			s.markSilenced(&p)
			current = append(current, p)
		} else {
			t.unconfirmed = append(t.unconfirmed, p)
		}
	}
	t.started = started
	return sortProblems(current)
}

// Unconfirmed returns the conditions of the last Update that are not problems, but rule out a recovery. An example is
// a service that is ready, but has crashed recently.
func (t *Tracker) Unconfirmed() []Problem { return t.unconfirmed }

// crashKey has an agent ID only for a global service, because the instances of other services change nodes.
type crashKey struct{ service, agent string }

// crashHistory is a series of crashes. Several crashes between two snapshots count as one.
type crashHistory struct {
	host    string
	count   int // 0 if the configuration has changed since
	first   time.Time
	earlier time.Time // the first crash of the previous configuration
	last    Crash
	longest time.Duration // lifetime
}

// expired reports whether the service has run for much longer than it did between its crashes. Being ready proves
// nothing, because a service in a crash loop is often ready for a moment.
func (h crashHistory) expired(now time.Time) bool {
	return min(now.Sub(h.last.Time), now.Sub(h.last.Retry)) > minQuiet+2*h.longest
}

func (t *Tracker) trackCrashes(s *Snapshot) {
	if s.Unchecked["services"] != "" {
		return
	}
	next, running := map[crashKey]crashHistory{}, make(map[string]bool, len(s.Services))
	for _, service := range s.Services {
		instances := service.Faults
		if running[service.ID] = service.Condition != "stopped"; !service.Global {
			instances = []Instance{{LastCrash: service.LastCrash}}
		}
		for _, i := range instances {
			if key := (crashKey{service.ID, i.Agent}); !i.LastCrash.Time.IsZero() {
				// A replicated service's backoff counts only for a loop that began under the previous leader, because
				// its instances share it.
				next[key] = t.crashes[key].record(i, service.Global || t.crashes == nil)
			}
		}
	}
	for key, h := range t.crashes {
		if _, found := next[key]; !found {
			if h.count > 0 { // the new configuration has yet to outlive the old one
				h = crashHistory{host: h.host, earlier: h.first, last: Crash{Time: s.Time}, longest: h.longest}
			}
			next[key] = h
		}
	}
	maps.DeleteFunc(next, func(key crashKey, h crashHistory) bool {
		return !running[key.service] || h.last.Time.IsZero() || h.expired(s.Time)
	})
	t.crashes = next
}

// record returns the history with an instance's last crash.
func (h crashHistory) record(i Instance, trustBackoff bool) crashHistory {
	crash := i.LastCrash
	if crash.Lifetime < stableAfter && !crash.Time.Equal(h.last.Time) {
		if h.count++; h.count == 1 {
			h.first = crash.Time
		}
		if i.WasBroken {
			h.first = cmp.Or(h.earlier, h.first)
		}
		if trustBackoff && crash.Repeated {
			h.count = max(h.count, loopCrashes)
		}
		h.last, h.longest = crash, max(h.longest, crash.Lifetime)
	}
	h.host, h.last.Retry = i.Host, crash.Retry
	return h
}

type addressHistory struct {
	current, previous string
	changed           time.Time
}

func (t *Tracker) trackAddresses(s *Snapshot) (f findings) {
	next := map[string]addressHistory{}
	for _, n := range s.Nodes {
		h := t.addresses[n.Peer]
		if n.PublicAddress != "" && n.PublicAddress != h.current {
			h = addressHistory{n.PublicAddress, h.current, s.Time}
		}
		if h.current != "" {
			next[n.Peer] = h
		}
		if h.previous != "" && s.Time.Sub(h.changed) < addressNotice {
			f.addNode(NodeAddressChanged, n, "it changed from %s to %s, which interrupts connections", h.previous, h.current)
		}
	}
	t.addresses = next
	return f
}
