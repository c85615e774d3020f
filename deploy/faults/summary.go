package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"muster/deploy/faults/history"
)

// summarize returns a short summary of a history.
func summarize(records []history.Record) string {
	faults, ops, ends := map[string]int{}, map[string]int{}, map[string]int{}
	ended, terms := map[string]string{}, map[uint64]bool{}
	launched, ran, sessions, sights, loads, died := 0, 0, 0, 0, 0, 0
	for _, r := range records {
		switch {
		case r.Fault != nil && !r.Fault.Over:
			faults[r.Fault.Kind]++
		case r.Op != nil:
			ops[kind(r.Op)]++
		case r.Launch != nil:
			launched++
		case r.Status != nil && r.Status.End:
			ended[r.Status.Task] = r.Status.State
		case r.Run != nil:
			ran++
		case r.Subscribed != nil:
			sessions++
		case r.Sight != nil:
			sights++
			terms[r.Sight.Term] = true
		case r.Load != nil:
			loads++
		case r.Died != nil:
			died++
		}
	}
	for _, state := range ended {
		ends[state]++
	}
	return fmt.Sprintf("faults: %s; daemons that exited on a full disk or unexpectedly: %d\nregistry: %s\ntasks: %d launched, %d ran; %s\nsessions: %d; terms: %d; samples of leaders: %d, of agents: %d\n%s",
		list(faults), died, list(ops), launched, ran, list(ends), sessions, len(terms), sights, loads, leaderships(records))
}

// summarizeBuiltin summarizes what the services and jobs did.
func summarizeBuiltin(records []history.Record) string {
	requests, notes := map[string]int{}, map[string]int{}
	for _, r := range records {
		switch {
		case r.Request != nil && r.Request.Err != "":
			requests["failed"]++
		case r.Request != nil:
			requests["accepted"]++
		case r.Note != nil:
			notes[r.Note.Event]++
		}
	}
	return fmt.Sprintf("requests to services and jobs: %s; events that their tasks recorded: %s",
		list(requests), list(notes))
}

func kind(op *history.Op) string {
	verb := "reads"
	if op.Write {
		verb = "writes"
	}
	switch {
	case op.No:
		return verb + " refused"
	case op.Err != "":
		return verb + " without answer"
	}
	return verb
}

func list(counts map[string]int) string {
	var parts []string
	total := 0
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%d %s", counts[name], name))
		total += counts[name]
	}
	return cmp.Or(strings.Join(parts, ", "), "none") + fmt.Sprintf(" (%d)", total)
}
