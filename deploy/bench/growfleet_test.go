package main

import (
	"testing"

	"muster/deploy/bench/leadersim"
)

func TestRatioRowComparesEachCostPerUnit(t *testing.T) {
	s := simulation{"fleet", 1}
	r := s.ratioRow("x", "", unitCost{"", leadersim.Cost.Stored}, unitCost{"", leadersim.Cost.Sent})
	for large, want := range map[leadersim.Cost]bool{
		{Units: 10, StoredBytes: 1400}:               true,
		{Units: 10, StoredBytes: 1600}:               false,
		{Units: 10, StoredBytes: 1000, SentBytes: 1}: false,
	} {
		m := &machine{simulations: map[simulation]simulationResult{
			s: {small: []leadersim.Cost{{Units: 1, StoredBytes: 100}}, large: []leadersim.Cost{large}},
		}}
		if got := measureOne(t.Context(), m, r); got.err != nil || got.met() != want {
			t.Errorf("%v: met() = %t, %v, want %t", large, got.met(), got.err, want)
		}
	}
}
