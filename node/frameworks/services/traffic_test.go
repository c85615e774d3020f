package services

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/instance"
)

const (
	shopRoute   = `"portDefinitions":[{"name":"http"}],"expose":[{"host":"shop.test"%s}]`
	oneReplaced = `"instances":1,"upgradeStrategy":{"minimumHealthCapacity":0,"maximumOverCapacity":0}`
	withCanary  = `"instances":3,"upgradeStrategy":{"canary":1,"autoPromote":true}`
	inWaves     = `"mode":"global","upgradeStrategy":{"rollout":{"pauseSeconds":5,"waves":[{"percent":1}]}}`
)

// trafficWorld starts and stops the tasks of /web by itself.
type trafficWorld struct {
	trialWorld
	startTime time.Duration
	// errors returns how many of an instance's ten requests in the current second fail.
	errors func(i *Instance) int
}

// newTrafficWorld deploys the service with its route, and serves a minute of clean traffic.
func newTrafficWorld(t *testing.T, fields, routeFields string) *trafficWorld {
	w := &trafficWorld{trialWorld: newTrialWorld(t, fields+","+fmt.Sprintf(shopRoute, routeFields))}
	w.startTime = time.Second
	w.failIn("", 0)
	w.serve(60)
	return w
}

func (w *trafficWorld) web() *Service { return w.s.services["/web"] }

func (w *trafficWorld) commandOf(i *Instance) string { return w.web().definitionOf(i).Cmd }

// failIn lets the instances with a command fail some of their requests.
func (w *trafficWorld) failIn(command string, errors int) {
	w.errors = func(i *Instance) int {
		if w.commandOf(i) == command {
			return errors
		}
		return 0
	}
}

// step lets a second pass, and returns the instances that get requests.
func (w *trafficWorld) step() (serving []*Instance) {
	w.out.Reset()
	w.do("wait 1s")
	for _, i := range w.web().sortedInstances() {
		if i.Phase() == instance.Stopping && w.now.Sub(i.Killed) >= 5*time.Second {
			w.do("is " + w.names[i.Task] + " KILLED")
		} else if i.Phase() == instance.Active && !i.Running() && w.now.Sub(i.Staged) >= w.startTime {
			w.do("is " + w.names[i.Task] + " RUNNING")
		}
		isDraining := i.Phase() == instance.Stopping && w.now.Sub(i.Killed) <= time.Second
		if i.Running() && (i.Phase() == instance.Active || isDraining) {
			serving = append(serving, i)
		}
	}
	if w.web().starts() > 0 {
		w.do(trialOffer + " role=" + w.web().App.Role)
	}
	w.take()
	return serving
}

func (w *trafficWorld) report(serving []*Instance) {
	var counts []TaskTraffic
	for _, i := range serving {
		counts = append(counts, TaskTraffic{"/web", i.Task, "shop.test", 10, w.errors(i)})
	}
	w.s.RecordTraffic(w.now, counts)
}

func (w *trafficWorld) serve(seconds int) {
	for range seconds {
		w.report(w.step())
		w.take()
	}
}

func (w *trafficWorld) verdict() *Verdict { return w.web().verdict(w.now, nil) }

// serveUntilVerdict returns the number of seconds for which the verdict was pending.
func (w *trafficWorld) serveUntilVerdict() (seconds int) {
	for ; w.verdict().Pending() && seconds < 600; seconds++ {
		w.serve(1)
	}
	return seconds
}

// failOver starts a new leader, to which the nodes report their tasks.
func (w *trafficWorld) failOver() {
	w.seed++
	w.lead()
	for _, i := range w.web().sortedInstances() {
		if i.Running() {
			w.playLines("is " + w.names[i.Task] + " RUNNING")
		}
	}
}

func (w *trafficWorld) wantRunning(want string) {
	w.t.Helper()
	var commands []string
	for _, i := range w.web().sortedInstances() {
		if i.Phase() != instance.Dormant {
			commands = append(commands, w.commandOf(i))
		}
	}
	got := strings.Join(commands, " ")
	if strings.Count(got, "v1") != strings.Count(want, "v1") || len(got) != len(want) {
		w.t.Fatalf("the instances run %q, want %q", got, want)
	}
}

func TestErrorsFailAnUpdate(t *testing.T) {
	for name, c := range map[string]struct{ fields, running string }{
		"start first":  {`"instances":3`, "v1 v1 v1"},
		"stop first":   {oneAtATime, "v1 v1"},
		"one instance": {oneReplaced, "v2"},
		"volumes":      {threeWithVolumes, "v1 v1 v2"},
		"canary":       {withCanary, "v1 v1 v1"},
		"canary in place": {
			`"instances":3,"upgradeStrategy":{"canary":1,"minimumHealthCapacity":0.6,"maximumOverCapacity":0}`, "v1 v1",
		},
		"global": {`"mode":"global"`, "v1 v1 v2"},
		"waves":  {inWaves, "v1 v1 v2"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTrafficWorld(t, c.fields, "")
			w.failIn("v2", 2)
			w.playLines(trialUpdate)
			w.serve(80)
			w.wantVerdict(VerdictFailed, "requests to shop.test with 5xx, and the old one 0 of")

			w.failOver()
			w.failIn("", 0)
			launches := w.launches
			w.serve(200)
			w.wantVerdict(VerdictFailed, "the new version answered")
			w.wantRunning(c.running)
			w.expectHistory("2:false 1:true")
			if w.launches != launches || w.verdict().Kind != FailureErrors {
				t.Errorf("got %d more launches and the verdict %+v", w.launches-launches, w.verdict())
			}
			if _, err := w.s.Promote(w.now, "/web", true); err == nil {
				t.Error("the rejected version was promoted")
			}

			w.playLines(`change /web force :: {"cmd":"v2","upgradeStrategy":{"canary":0}}`)
			w.serveUntilVerdict()
			w.wantVerdict(VerdictStable, "")
		})
	}
}

func TestRejectionNamesTaskWithErrors(t *testing.T) {
	w := newTrafficWorld(t, `"instances":1`, "")
	w.playLines(trialUpdate)
	for range 60 { // a report without errors finishes each interval
		serving := w.step()
		w.failIn("", 0)
		w.report(serving)
		w.failIn("v2", 4)
		w.report(serving)
	}
	if v := w.verdict(); !v.Rejected() || v.Task == "" {
		t.Errorf("got the verdict %+v, want a rejection with a task", v)
	}
}

func TestRejectedVersionIsComparedAgain(t *testing.T) {
	for _, fields := range []string{oneReplaced, oneAtATime} {
		for _, command := range []string{"v2", "v3"} {
			t.Logf("%s after a rejection, with %s", command, fields)
			w := newTrafficWorld(t, fields, "")
			w.errors = func(i *Instance) int { return 2 * compareBool(w.commandOf(i) != "v1", false) }
			w.playLines(trialUpdate)
			w.serve(600)

			w.playLines(`change /web force :: {"cmd":"` + command + `"}`)
			w.wantVerdict(VerdictPending, "")
			w.serveUntilVerdict()
			w.wantVerdict(VerdictFailed, "the old one 0 of")
		}
	}
}

func TestReturnToRejectedVersionCanSucceed(t *testing.T) {
	w := newTrafficWorld(t, `"instances":1`, "")
	w.failIn("v2", 2)
	w.playLines(trialUpdate)
	w.serve(60)
	w.playLines("is web#1 FAILED")
	w.serve(30)
	w.playLines(`change /web force :: {"cmd":"v3"}`, `change /web force :: {"cmd":"v2"}`)

	w.failIn("", 0)
	w.serveUntilVerdict()
	w.wantVerdict(VerdictStable, "")
}

func TestRejectedVersionReplacesLostInstance(t *testing.T) {
	w := newTrafficWorld(t, `"instances":1`, "")
	w.failIn("v2", 2)
	w.playLines(trialUpdate)
	w.serve(60)
	w.wantRunning("v1")

	w.playLines("is web#1 FAILED")
	w.serve(30)
	w.wantRunning("v2")
	w.wantVerdict(VerdictFailed, "5xx")
}

func TestErrorsStopUpdateThatHasBegun(t *testing.T) {
	w := newTrafficWorld(t, oneAtATime, "")
	w.playLines(trialUpdate)
	w.serve(17) // the first instance is stable, and the second old one is stopping
	w.failIn("v2", 5)
	w.serve(60)
	w.wantVerdict(VerdictFailed, "5xx")
	w.wantRunning("v1 v2")
}

func TestRejectedInstancesAreReplacedDownToTheFloor(t *testing.T) {
	const oneExtra = `"instances":3,"upgradeStrategy":{"minimumHealthCapacity":1,"maximumOverCapacity":0}`
	for fields, floor := range map[string]int{threeWithVolumes: 2, oneAtATime: 2, oneExtra: 3} {
		for _, command := range []string{"v1", "v3"} {
			w := newTrafficWorld(t, fields, "")
			w.failIn("v2", 5)
			w.playLines(trialUpdate)
			w.serve(80)
			w.wantVerdict(VerdictFailed, "5xx")
			for _, i := range w.web().sortedInstances() {
				if w.commandOf(i) == "v1" && i.Running() {
					w.playLines("is " + w.names[i.Task] + " FAILED") // it returns with the rejected version
				}
			}
			w.serve(60)

			w.playLines(`change /web force :: {"cmd":"` + command + `"}`)
			for range 120 {
				w.serve(1)
				if n := countInstances(w.web().ready, w.web().sortedInstances()); n < floor {
					t.Fatalf("%s: got %d ready instances, want at least %d", fields, n, floor)
				}
			}
			w.wantVerdict(VerdictStable, "")
		}
	}
}

func TestRejectedVersionDoesNotSpreadWhenItsNodeIsDrained(t *testing.T) {
	w := newTrafficWorld(t, `"mode":"global"`, "")
	w.failIn("v2", 5)
	w.playLines(trialUpdate)
	w.serve(80)
	w.wantRunning("v2 v1 v1")

	w.playLines("drain a")
	w.serve(60)
	for _, i := range w.web().sortedInstances() {
		if i.Host != "a" && w.commandOf(i) != "v1" {
			t.Errorf("%s runs %s, want v1", i.Host, w.commandOf(i))
		}
	}
}

func TestErrorsRollBackBeforeTheDeadline(t *testing.T) {
	for _, limit := range []string{"1h", "12s"} {
		w := newTrafficWorld(t, oneAtATime, "")
		w.failIn("v2", 2)
		w.playLines(`change /web undo=` + limit + ` :: {"cmd":"v2"}`)
		w.serveUntilVerdict()
		w.wantVerdict(VerdictFailed, "5xx")

		w.serve(30)
		w.wantVerdict(VerdictStable, "")
		w.wantRunning("v1 v1 v1")
	}
}

func TestRollbackIsNotJudgedByTraffic(t *testing.T) {
	w := newTrafficWorld(t, oneAtATime, "")
	first := w.web().App
	w.playLines(trialUpdate)
	w.serve(120)

	w.failIn("v1", 5)
	w.apply(Change{"/web": first}, false, nil)
	w.serveUntilVerdict()
	w.wantVerdict(VerdictStable, "")
	w.wantRunning("v1 v1 v1")
}

func TestScalingIsNotJudgedByTraffic(t *testing.T) {
	w := newTrafficWorld(t, `"instances":1`, "")
	w.failIn("v1", 5)
	w.startTime = 2 * time.Minute
	w.playLines("scale /web 2")
	w.serveUntilVerdict()
	w.wantVerdict(VerdictStable, "")
}

func TestHarmlessTrafficDoesNotDelayAnUpdate(t *testing.T) {
	for _, fields := range []string{`"instances":3`, oneAtATime, oneReplaced, withCanary, inWaves} {
		idle := newTrafficWorld(t, fields, "")
		idle.playLines(trialUpdate)
		want := 0
		for ; idle.verdict().Pending() && want < 600; want++ {
			idle.step()
		}

		clean := newTrafficWorld(t, fields, "")
		ignored := newTrafficWorld(t, fields, `,"ignoreErrors":true`)
		ignored.failIn("v2", 5)
		warming := newTrafficWorld(t, fields, "")
		warming.errors = func(i *Instance) int {
			warmsUp := warming.now.Sub(i.Started) <= 2*time.Second
			return 10 * compareBool(warmsUp || i.Phase() == instance.Stopping, false)
		}
		for name, w := range map[string]*trafficWorld{"clean": clean, "ignored": ignored, "warming": warming} {
			w.playLines(trialUpdate)
			if got := w.serveUntilVerdict(); got != want {
				t.Errorf("%s, %s: the update took %d s, want %d s", fields, name, got, want)
			}
			w.wantVerdict(VerdictStable, "")
		}
	}
}

func TestErrorsAtTheStartPostponeTheProof(t *testing.T) {
	w := newTrafficWorld(t, `"instances":1`, "")
	w.s.policy.MinReadyTime = time.Second
	w.failIn("v2", 2)
	w.playLines(trialUpdate)
	w.serve(60)
	w.wantVerdict(VerdictFailed, "5xx")
}

func TestErrorsFailAnUpdateOfAPod(t *testing.T) {
	const pod = `run :: {"id":"/web","expose":[{"host":"shop.test"}],"containers":[{"name":"c",` +
		`"endpoints":[{"name":"http","hostPort":0}],"exec":{"command":{"shell":%q}},"resources":{"cpus":1,"mem":32}}]}`
	w := &trafficWorld{trialWorld: newEmptyTrialWorld(t)}
	for _, command := range []string{"v1", "v2"} {
		w.playLines(fmt.Sprintf(pod, command))
		w.playLines(w.launch() + "RUNNING")
		for range 30 {
			w.playLines("wait 1s")
			for _, i := range w.web().sortedInstances() {
				errors := 2 * compareBool(i.Unproven, false)
				w.s.RecordTraffic(w.now, []TaskTraffic{{"/web", i.ID(), "shop.test", 10, errors}})
			}
		}
	}
	w.wantVerdict(VerdictFailed, "5xx")
}

func TestSuspicionIsLimited(t *testing.T) {
	w := newTrafficWorld(t, `"instances":1`, "")
	w.errors = func(i *Instance) int { // 4% is suspicious, but not clearly more
		return 2 * compareBool(w.commandOf(i) == "v2" && w.now.Unix()%5 == 0, false)
	}
	w.playLines(`change /web undo=20s :: {"cmd":"v2"}`)
	if got := w.serveUntilVerdict(); got < 120 || got > 140 {
		t.Errorf("the update took %d s, want two minutes more than usual", got)
	}
	w.wantRunning("v2")
}

func TestSuspicionEndsWithTheTraffic(t *testing.T) {
	w := newTrafficWorld(t, `"instances":1`, "")
	w.failIn("v2", 2)
	w.playLines(trialUpdate)
	w.serve(12)
	w.wantStops(0, "wait 9s")
	w.wantStops(1, "wait 1s")
	w.wantVerdict(VerdictStable, "")
}

func TestTrafficWritesNothingUntilTheRejection(t *testing.T) {
	w := newTrafficWorld(t, `"instances":3`, "")
	w.failIn("v2", 2)
	w.playLines(trialUpdate)
	for w.verdict().Pending() {
		w.report(w.step())
		if writes, _, _ := w.s.TakeOutput(); (len(writes) > 0) != w.verdict().Failed() {
			t.Fatalf("got %d writes with the verdict %+v", len(writes), w.verdict())
		}
	}
}

func TestInvalidTrafficIsIgnored(t *testing.T) {
	w := newTrafficWorld(t, `"instances":1`, "")
	w.playLines(`run :: {"id":"/other","cmd":"v2"}`, trialOffer, "is other#2 RUNNING")
	w.playLines(trialUpdate, trialOffer, "is web#3 RUNNING")
	for w.verdict().Pending() {
		w.report(w.step())
		w.s.RecordTraffic(w.now, []TaskTraffic{
			{"/web", w.ids["web#3"], "other.test", 10, 10},
			{"/web", w.ids["web#3"], "shop.test", -10, 10},
			{"/web", "unknown", "shop.test", 10, 10},
			{"/other", w.ids["web#3"], "shop.test", 10, 10},
			{"/unknown", w.ids["web#3"], "shop.test", 10, 10},
		})
	}
	w.wantVerdict(VerdictStable, "")
	if n := len(w.web().traffic.monitors); n != 1 {
		t.Errorf("got %d monitors, want 1", n)
	}
}
