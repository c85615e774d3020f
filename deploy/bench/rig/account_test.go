package main

import (
	"testing"

	"github.com/google/pprof/profile"
)

func TestSampleBelongsToInnermostPart(t *testing.T) {
	for want, functions := range map[string][]string{
		"network-map": {"runtime.mallocgc", "encoding/json.Marshal", "muster/node/network/replica.Encode"},
		"gc":          {"runtime.gcAssistAlloc", "runtime.mallocgc", "muster/offers/core.(*Master).Step"},
		"api":         {"muster/node/frameworks/services/marathon.tasksOf", "muster/node/frameworks/runner.Run"},
		"other":       {"runtime.goexit"},
	} {
		var stack []*profile.Location
		for _, name := range functions {
			stack = append(stack, &profile.Location{Line: []profile.Line{{Function: &profile.Function{Name: name}}}})
		}
		if got := partOf(stack); got != want {
			t.Errorf("partOf(%v) = %s, want %s", functions, got, want)
		}
	}
}
