package network

import (
	"testing"

	"muster/node/netmap"
)

func TestCorrectionsNeverHideTheLeadersMap(t *testing.T) {
	old, corrected, newer := &netmap.Map{}, &netmap.Map{}, &netmap.Map{}
	l := NewLocalMap(old)
	l.Correct(old, corrected)
	if m, _ := l.Map(); m != corrected || l.FromLeader() != old {
		t.Error("the correction is not in use, or updates would be applied to it")
	}
	l.Set(newer)
	l.Correct(old, corrected)
	if m, _ := l.Map(); m != newer {
		t.Error("a late correction replaced a newer map")
	}
}
