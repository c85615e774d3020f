package services

import (
	"slices"
	"strings"
	"testing"

	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/recovery"
	"muster/offers/extension/tasklabel"
)

// recoverWithImage recovers a state in which /web has the digest "one". Its node reports a later task with pin.
func recoverWithImage(t *testing.T, pin tasklabel.ImagePin, confined bool) *pinWorld {
	w := newPinWorld(t)
	w.step(runWithVolume, "one")
	return w.recoverAgain(pin, confined)
}

func (w *pinWorld) recoverAgain(pin tasklabel.ImagePin, confined bool) *pinWorld {
	id := w.s.services["/web"].sortedInstances()[0].ID()
	moveWorld{world: w.world}.recoverState()
	w.s.EnablePins()
	w.cluster.IsConfined = func(string) bool { return confined }
	w.s.survey(w.now, placement.Inventory{
		Peer: "a", Node: placement.Node{Agent: "agent-a", Host: "a"},
		Instances: []*placement.ReportedInstance{{
			Reservation: placement.Reservation{Instance: id}, Tasks: []string{placement.TaskID(id, 2)}, Incarnation: 2,
			Framework: w.s.recoverer.current.Framework, Running: true, Images: tasklabel.ImagePins{pin}.Resolved(),
		}},
	})
	w.s.Tick(w.now)
	w.take()
	return w
}

// expectNext checks the digest of the next task of /web. It is empty if no task may start.
func (w *pinWorld) expectNext(want string) {
	w.t.Helper()
	sv, got := w.s.services["/web"], ""
	if !w.s.recoverer.refuseForRecovery(w.now, sv, 0, "agent-a", "a") {
		got = sv.pinsOf(sv.Active).Find("web:prod").Digest
	}
	listed := slices.ContainsFunc(w.s.Differences(nil), func(d recovery.Difference) bool { return d.Kind == recovery.ImageConflict })
	if got != want || listed != (want == "") {
		w.t.Errorf("the next digest is %q, want %q; a difference is listed: %t", got, want, listed)
	}
}

func TestRecoveryDoesNotDowngradeAnImage(t *testing.T) {
	for name, c := range map[string]struct {
		tag, digest string
		confined    bool
		want        string
	}{
		"newer":            {"web:prod", "two", false, "two"},
		"same on a worker": {"web:prod", "one", true, "one"},
		"another tag":      {"web:next", "two", false, ""},
		"unknown":          {"web:prod", "", false, ""},
	} {
		t.Run(name, func(t *testing.T) {
			pin := tasklabel.ImagePin{Name: c.tag, Digest: c.digest, Repository: "hub/web"}
			w := recoverWithImage(t, pin, c.confined)
			w.failOver()
			w.expectNext(c.want)
		})
	}
}

var newerPin = tasklabel.ImagePin{Name: "web:prod", Digest: "two", Repository: "hub/web"}

func TestWorkersDigestNeedsAConfirmation(t *testing.T) {
	for confirm, want := range map[bool]string{true: "two", false: "one"} {
		w := recoverWithImage(t, newerPin, true)
		w.expectNext("")
		if _, err := w.s.ResolveDifference(w.now, recovery.DifferenceID(recovery.ImageConflict, "/web"), confirm, nil); err != nil {
			t.Fatal(err)
		}
		w.take()
		w.failOver()
		w.expectNext(want)
	}
}

func TestOnlyASuccessfulPullResolvesAnImageConflict(t *testing.T) {
	for want, pin := range map[string]tasklabel.ImagePin{
		"three": {Name: "web:prod", Digest: "three", Repository: "hub/web"},
		"":      {Name: "web:prod", Reason: "the image registry is down"},
	} {
		w := recoverWithImage(t, newerPin, true)
		w.current = pin
		w.restartWithPull()
		w.launch()
		w.expectNext(want)
	}
}

func TestRecoveryHoldsAStoppedInstanceWithAPinnedImage(t *testing.T) {
	w := newPinWorld(t)
	w.do(`run :: {"id": "web", "cpus": 0.1, "mem": 32, "container": {"docker": {"image": "web:prod"}, ` +
		`"volumes": [{"containerPath": "data", "mode": "RW", "persistent": {"size": 10}}]}}`)
	w.launch()
	w.play("> offer a" + moveResources)
	i := w.s.services["/web"].volume.InstanceAt(0)
	moveWorld{world: w.world}.recoverState()
	w.s.recoverer.current.Discovered = true
	w.s.survey(w.now, placement.Inventory{
		Peer: "a", Node: placement.Node{Agent: i.Agent, Host: i.Host},
		Instances: []*placement.ReportedInstance{
			{Reservation: placement.Reservation{Instance: i.ID(), Volumes: i.Volumes}, Index: instance.NoIndex},
		},
	})
	w.expectNext("")
	if _, err := w.s.ResolveDifference(w.now, recovery.DifferenceID(recovery.ImageConflict, "/web"), false, nil); err != nil {
		t.Fatal(err)
	}
	w.expectNext("one")
}

func TestDigestIsAdoptedOnlyIfAllInstancesReportIt(t *testing.T) {
	for other, want := range map[string]string{"two": "two", "one": "", "three": "", "": ""} {
		w := newPinWorld(t)
		w.runOnTwoNodes("one")
		w.members = nil
		moveWorld{world: w.world}.recoverState()
		w.s.EnablePins()
		for n, i := range w.s.services["/web"].sortedInstances() {
			pins := tasklabel.ImagePins{{Name: "web:prod", Digest: []string{"two", other}[n]}}
			w.s.recoverer.storeSighting(&recovery.Sighting{Instance: i, Verdict: recovery.Decided, Images: pins.Resolved(), CheckImages: true})
		}
		w.s.Tick(w.now)
		w.expectNext(want)
	}
}

func TestSecondRecoveryKeepsAnImageConflict(t *testing.T) {
	recoverWithImage(t, newerPin, true).recoverAgain(newerPin, true).expectNext("")
}

func TestRemedyForAnImageConflictBeginsWithAPull(t *testing.T) {
	all := recoverWithImage(t, newerPin, true).s.Differences(nil)
	if !slices.ContainsFunc(all, func(d recovery.Difference) bool {
		return strings.HasPrefix(d.Remedy, "if it has, run `muster service restart --pull /web`")
	}) {
		t.Errorf("got %+v", all)
	}
}
