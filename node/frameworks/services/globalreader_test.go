package services

import (
	"strings"
	"testing"

	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
)

// newShipperWorld has a global reader of /shop/files on a, b and c, followed by the writer /shop/web on a.
func newShipperWorld(t *testing.T) groupWorld {
	w := newEmptyGroupWorld(t)
	w.steps(readerOf("shipper", `"mode":"global",`))
	for _, host := range []string{"a", "b", "c"} {
		w.runOn(host)
	}
	w.steps(userOf("web", "", "files"))
	if got := w.steps("offer a"+anyResources, "is shop_web#4 RUNNING"); strings.Contains(got, "kill") {
		t.Fatalf("got\n%s", got)
	}
	w.steps("wait 1m")
	w.arrange(nil)
	return w
}

func TestGlobalReaderDoesNotUnbindOtherUsers(t *testing.T) {
	for name, steps := range map[string][]string{
		"scaling": {"scale /shop/web 2"},
		"restart": {"is shop_web#4 FAILED", "lead"},
		"reader":  {readerOf("viewer", "")},
		"removal": {"stop /shop/shipper", "is shop_shipper#1 shop_shipper#2 shop_shipper#3 KILLED", "scale /shop/web 2"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newShipperWorld(t)
			w.steps(steps...)
			w.expectLaunches("b c a", "a")
			if h := w.filesHome(); h.PerNode || len(h.Copies) != 1 {
				t.Errorf("got %+v, want one copy", h)
			}
		})
	}
}

func TestGlobalReaderRestartsOnANodeWithoutACopy(t *testing.T) {
	w := newShipperWorld(t)
	w.steps("is shop_shipper#2 FAILED", "drain a", "is shop_web#4 KILLED")
	w.expectLaunches("c b", "b")
}

func TestGlobalReaderMakesWayForAMovedVolume(t *testing.T) {
	w := newShipperWorld(t)
	w.must(w.startMove(nil))
	w.reportOn(0, storage.Copied)
	w.steps("is shop_web#4 shop_shipper#1 KILLED")
	w.reportOn(0, storage.Finalized)
	w.wantPhases(storage.Switched)
	w.arrange(func(r *protection.ArrangementReport) {
		if r.Action == protection.Install {
			r.Error, r.InUse = "in use", true
		}
	})
	if got := w.steps("wait 1s"); !strings.Contains(got, "kill shop_shipper#2") {
		t.Fatalf("got\n%s", got)
	}
	w.steps("is shop_shipper#2 KILLED")
	w.expectLaunches("c b", "b", "b")
}
