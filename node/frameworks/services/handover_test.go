package services

import (
	"strings"
	"testing"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
)

func TestRestoreOnAFullNodeTakesOverTheReservationOnlyAfterTheSwitch(t *testing.T) {
	const little, none = " cpus:4;mem:4096;disk:40 role=services", " cpus:4;mem:4096 role=services"
	w := newMoveWorld(t)
	r := storage.MoveRequest{Kind: storage.Restore, Service: "/db", Archive: "/backups"}
	_, err := w.s.Storage().StartMove(w.now, r, []placement.Machine{w.machine("a", little)})
	w.must(err)
	if got := w.steps("lead", "offer a"+little); strings.Contains(got, "shrink") || w.move().Secondary.Volumes[0].Size != 40 {
		t.Fatalf("got %+v after\n%s", w.move().Secondary, got)
	}
	w.report(storage.Copied)
	w.steps("is db#1 KILLED")
	w.report(storage.Finalized)
	if got := w.steps("wait 5s", "offer a"+none); !strings.Contains(got, "shrink") || strings.Contains(got, "destroy") {
		t.Errorf("got\n%swant the previous volume to shrink", got)
	}
}
