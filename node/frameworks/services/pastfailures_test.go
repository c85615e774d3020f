package services

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"muster/node/frameworks/storage"
	"muster/offers/extension/generation"
	"muster/offers/mesos"
)

func TestServiceStopsFailingWhenItsDataIsReplaced(t *testing.T) {
	const offer = "offer a" + moveResources
	for message, repair := range map[string]func(moveWorld){
		"group volume /a is unavailable: it is missing": func(w moveWorld) { w.steps(offer, "is db#3 RUNNING") },
		"the group volume is corrupt":                   func(w moveWorld) { w.steps("scale /db 0", "scale /db 1") },
		"the persistent volume is corrupt": func(w moveWorld) {
			w.beginCopy().report(storage.Copied)
			w.steps("wait 1s")
			w.report(storage.Finalized)
			if _, s, _ := w.s.Service(w.now, "/db"); s.LastFailure != nil {
				t.Error("the failure on the previous volumes still counts toward a crash loop")
			}
		},
	} {
		w := newMoveWorld(t)
		w.steps("is db#1 FAILED :: "+message, "wait 5s", offer, "is db#2 FAILED :: "+message, "wait 5s")
		if strings.HasPrefix(message, "group volume /a") { // an agent reports that in the status's labels
			w.s.services["/db"].LastFailure.GroupVolume = "/a"
		}
		_, before, _ := w.s.Service(w.now, "/db")
		repair(w)
		if _, after, _ := w.s.Service(w.now, "/db"); !before.Failing || after.Failing {
			t.Errorf("%s: failing is %t before the repair, and %t after it", message, before.Failing, after.Failing)
		}
	}
}

func TestMissingGroupVolumeIsNamed(t *testing.T) {
	for dir, want := range map[string]string{"/shop/uploads/a": "/shop/uploads", "shop/compose/db": "/shop/compose/db"} {
		sv := &Service{id: "/shop/web", LastFailure: &Failure{GroupVolume: dir}}
		if got := sv.missingGroupVolume(); got != want {
			t.Errorf("%s: got %q, want %q", dir, got, want)
		}
		err := fmt.Errorf("launch: %w", &generation.GroupVolumeError{Name: dir, Err: errors.New("any words")})
		status := &mesos.TaskStatus{Message: new("any words"), Labels: &mesos.Labels{Labels: generation.FailureLabels(err)}}
		sv.LastFailure = &Failure{Message: status.GetMessage(), GroupVolume: generation.UnavailableGroupVolume(status)}
		if got := sv.missingGroupVolume(); got != want {
			t.Errorf("%s, from the status labels: got %q, want %q", dir, got, want)
		}
	}
}
