package compose

import (
	"testing"

	"muster/cmd/muster/compose/translate"
	"muster/offers/composelabel"
)

func TestNetworkLabelsUpdateAJobWithoutRunningIt(t *testing.T) {
	labels := map[string]any{}
	unit := &translate.Unit{Definition: map[string]any{"labels": labels}}
	before, err := stampJob(unit, nil)
	if err != nil || networksDiffer(unit, nil) {
		t.Fatalf("a job without networks needs an update, or: %v", err)
	}
	labels[composelabel.Networks] = "back"
	if after, err := stampJob(unit, nil); err != nil || after != before || !networksDiffer(unit, nil) {
		t.Errorf("got the digest %s, the labels %v and %v; want %s and the networks", after, labels, err, before)
	}
}
