package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/deploy/faults/history"
	"muster/deploy/faults/schedule"
)

// lasting is the time after the end of a fault during which a leader change is still attributed to that fault. It
// allows time for streams to be reopened.
const lasting = 10 * time.Second

// spell is the period during which a fault was active.
type spell struct {
	history.Fault
	from, until time.Duration
}

// faultPeriods returns the faults of a history, ordered by start time. A fault without an end record has zero duration.
func faultPeriods(records []history.Record) (all []spell) {
	open := map[string]int{}
	for _, r := range records {
		if r.Fault == nil {
			continue
		}
		key := fmt.Sprint(r.Fault.Kind, r.Fault.Nodes)
		if i, is := open[key]; is && r.Fault.Over {
			all[i].until = r.At
			delete(open, key)
			continue
		}
		open[key] = len(all)
		all = append(all, spell{*r.Fault, r.At, r.At})
	}
	return all
}

// change is a change of leader.
type change struct {
	at         time.Duration // when a node first reported the new leader
	term       uint64
	from, to   int // node indexes of the old and the new leader
	understood bool
}

// changes returns the leader changes in a history. It marks a change as understood if a recent fault explains it. Such
// a fault affected either the leader or all other voters.
func changes(records []history.Record) (all []change) {
	faults := faultPeriods(records)
	leads, term := -1, uint64(0)
	for _, r := range records {
		if r.Sight == nil || r.Sight.Term <= term || r.Sight.Leads < 0 {
			continue
		}
		c := change{at: r.At, term: r.Sight.Term, from: leads, to: r.Sight.Leads}
		others := map[int]bool{}
		for _, f := range faults {
			if f.from > c.at || f.until < c.at-lasting {
				continue
			}
			for _, n := range f.Nodes {
				c.understood = c.understood || n == leads
				others[n] = true
			}
		}
		// With three voters, a fault on two nodes other than the leader leaves the leader without a quorum.
		c.understood = c.understood || len(others) > 1
		if leads >= 0 {
			all = append(all, c)
		}
		leads, term = c.to, c.term
	}
	return all
}

// outage is the key by which gaps in offers are grouped: the kind of fault, and the round-trip time between nodes.
type outage struct {
	kind string
	trip time.Duration
}

// outages returns how long frameworks received no offers after each fault that hit the leader. It skips faults that
// overlapped with another fault.
func outages(records []history.Record) map[outage][]time.Duration {
	found := map[outage][]time.Duration{}
	faults, known, leads := faultPeriods(records), map[string]bool{}, -1
	var lost *spell
	for _, r := range records {
		switch {
		case r.Sight != nil && r.Sight.Leads >= 0 && lost == nil:
			leads = r.Sight.Leads
		case r.Fault != nil && !r.Fault.Over:
			lost = nil
			i := slices.IndexFunc(faults, func(f spell) bool { return f.from == r.At })
			alone := !slices.ContainsFunc(faults[:i], func(f spell) bool { return f.until > r.At })
			if alone && slices.Contains(r.Fault.Nodes, leads) && len(r.Fault.Nodes) == 1 {
				lost = &faults[i]
			}
		case r.Offered != nil:
			if !known[r.Offered.Master] && lost != nil {
				o := outage{lost.Kind, lost.Trip}
				found[o] = append(found[o], r.At-lost.from)
				lost = nil
			}
			known[r.Offered.Master] = true
		}
	}
	return found
}

// leaderships summarizes the leader changes and the resulting gaps in offers.
func leaderships(records []history.Record) string {
	all := changes(records)
	text := fmt.Sprintf("leaders: %d changes", len(all))
	for _, c := range all {
		if !c.understood {
			text += fmt.Sprintf("; without a fault at %v, from node %d to %d in term %d", c.at.Round(time.Millisecond), c.from, c.to, c.term)
		}
	}
	took := outages(records)
	kinds := slices.SortedFunc(maps.Keys(took), func(a, b outage) int { return cmp.Or(strings.Compare(a.kind, b.kind), cmp.Compare(a.trip, b.trip)) })
	for _, o := range kinds {
		if k := schedule.Kind(o.kind); k != schedule.Kill && k != schedule.Freeze && k != schedule.Partition {
			continue // these faults interrupt the leader only briefly, if at all
		}
		times := slices.Sorted(slices.Values(took[o]))
		text += fmt.Sprintf("\ntime to the next offer after %s of the leader, with the others %v apart: %.2f s, at most %.2f s (%d times)",
			o.kind, o.trip, times[len(times)/2].Seconds(), times[len(times)-1].Seconds(), len(times))
	}
	return text
}
