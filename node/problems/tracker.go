package problems

import "time"

const (
	loopCrashes   = 3                // this many crashes in a row are a crash loop
	stableAfter   = 10 * time.Minute // the exit of a task that ran for this long does not start a loop
	minQuiet      = 2 * time.Minute  // see crashHistory.expired
	addressNotice = 15 * time.Minute // how long a change of address is listed
)

// Tracker finds problems in a series of snapshots. The zero value is ready to use.
type Tracker struct {
	started   map[problemKey]time.Time
	crashes   map[string]crashHistory   // by service; nil until the services have been read once
	addresses map[string]addressHistory // by peer ID
}

type problemKey struct {
	kind    Kind
	subject Subject
	part    string
}

// Update returns the current problems, most severe first. Each keeps its start time for as long as it lasts.
func (t *Tracker) Update(s *Snapshot) []Problem {
	t.trackCrashes(s)
	found := append(applyRules(s, t.crashes), t.trackAddresses(s)...)
	started, current := make(map[problemKey]time.Time, len(found)), found[:0]
	for _, p := range found {
		key := problemKey{p.Kind, p.Subject, p.part}
		if since, known := t.started[key]; known {
			p.Since = since
		}
		if p.Since.IsZero() || p.Since.After(s.Time) {
			p.Since = s.Time
		}
		if started[key] = p.Since; s.Time.Sub(p.Since) >= p.grace {
			current = append(current, p)
		}
	}
	t.started = started
	return sortProblems(current)
}

// crashHistory is a series of crashes of one service. Several crashes between two snapshots count as one.
type crashHistory struct {
	count   int
	first   time.Time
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
	next := map[string]crashHistory{}
	for _, service := range s.Services {
		h, crash := t.crashes[service.ID], service.LastCrash
		if crash.Time.IsZero() || service.Condition == "stopped" {
			continue
		}
		if crash.Lifetime < stableAfter && !crash.Time.Equal(h.last.Time) {
			if h.count++; h.count == 1 {
				h.first = crash.Time
			}
			if t.crashes == nil && crash.Repeated { // the loop began under the previous leader
				h.count = loopCrashes
			}
			h.last, h.longest = crash, max(h.longest, crash.Lifetime)
		}
		if h.last.Retry = crash.Retry; h.count > 0 && !h.expired(s.Time) {
			next[service.ID] = h
		}
	}
	t.crashes = next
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
