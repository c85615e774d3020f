package services

import (
	"testing"

	"muster/node/frameworks/placement"
)

func TestTagCountsAsMovedUntilARestart(t *testing.T) {
	w := newPinWorld(t)
	w.current.Repository = ""
	w.cluster.IsPushed = func(string) bool { return true }
	w.cluster.LookupPushed = func(string) placement.PushedImage { return placement.PushedImage{Digest: w.current.Digest} }
	expectMoved := func(want int) {
		t.Helper()
		if got := w.s.MovedTags(w.s.App("/web")); len(got) != want {
			t.Errorf("got the moved tags %q, want %d", got, want)
		}
	}

	w.step(runTagged, "one")
	expectMoved(0)
	w.current.Digest = "two"
	w.step("scale /web 2", "one", "one")
	expectMoved(1)
	w.step("restart /web", "two", "two")
	expectMoved(0)
}
