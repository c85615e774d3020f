package services

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/placement"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/resource"
)

const (
	trialResources = "cpus:4;mem:4096;disk:4096;ports:[31000-32000]"
	trialOffer     = "offer a,b,c " + trialResources
	trialUpdate    = `change /web :: {"cmd":"v2"}`
	oneAtATime     = `"instances":3,"upgradeStrategy":{"minimumHealthCapacity":0.6,"maximumOverCapacity":0}`

	threeWithVolumes = `"instances":3,"container":{"volumes":[{"containerPath":"data","persistent":{"size":10}}]}`
)

// trialWorld has the service /web.
type trialWorld struct{ *world }

// newTrialWorld deploys the service, and runs it until its probation has ended.
func newTrialWorld(t *testing.T, fields string) trialWorld {
	w := newEmptyTrialWorld(t)
	w.playLines(`run :: {"id":"/web","cmd":"v1",` + fields + `}`)
	w.playLines(w.launch()+"RUNNING", "wait 3s")
	w.wantVerdict(VerdictStable, "")
	w.playLines("wait 1m")
	return w
}

func newEmptyTrialWorld(t *testing.T) trialWorld {
	w := trialWorld{newWorld(t)}
	w.lead()
	w.setAgents([]string{"a", "b", "c"})
	for _, agent := range w.members {
		agent.Info.Resources = w.nodeResources().Proto()
	}
	return w
}

func (w trialWorld) nodeResources() resource.Set {
	all, err := resource.Parse(trialResources)
	if err != nil {
		w.t.Fatal(err)
	}
	return all
}

func (w trialWorld) wantVerdict(state VerdictState, text string) {
	w.t.Helper()
	v := w.s.Summary(w.now, "/web").Verdict
	if v == nil || v.State != state || !strings.Contains(v.Cause+"; "+v.Remedy, text) {
		w.t.Fatalf("got the verdict %+v, want %s with %q", v, state, text)
	}
	if state == VerdictStable && len(w.s.deployments) > 0 {
		w.t.Fatal("the deployment has not finished")
	}
}

// wantStops plays lines, checks how many tasks they kill, and lets those exit.
func (w trialWorld) wantStops(want int, lines ...string) {
	w.t.Helper()
	out := w.playLines(lines...)
	got := 0
	for line := range strings.Lines(out) {
		if task, killed := strings.CutPrefix(strings.TrimSpace(line), "kill "); killed {
			got++
			w.playLines("is " + task + " KILLED")
		}
	}
	if got != want {
		w.t.Fatalf("%d tasks were killed, want %d:\n%s", got, want, out)
	}
}

// launch makes offers, and returns the beginning of a line that sets the state of the new tasks.
func (w trialWorld) launch() string {
	w.t.Helper()
	is := "is "
	for line := range strings.Lines(w.playLines(trialOffer + " role=" + w.s.App("/web").Role)) {
		if words := strings.Fields(line); len(words) > 1 && words[0] == "launch" {
			is += words[1] + " "
		}
	}
	if is == "is " {
		w.t.Fatal("no task was launched")
	}
	return is
}

// crash lets the next tasks fail after two seconds, and checks that nothing is killed.
func (w trialWorld) crash(times int) {
	w.t.Helper()
	for range times {
		is := w.launch()
		w.wantStops(0, is+"RUNNING", "wait 2s", is+"FAILED :: no database", "wait 5s")
	}
}

func TestRollbackEndsTheFailuresOfAnUpdate(t *testing.T) {
	w := newTrialWorld(t, `"instances":1`)
	w.playLines(trialUpdate)
	w.crash(maxAttempts)
	if w.s.Summary(w.now, "/web").CurrentFailure() == nil {
		t.Fatal("the update has no failure")
	}

	w.wantStops(0, `change /web force :: {"cmd":"v1"}`, "wait 1s")
	w.wantVerdict(VerdictStable, "")
	if f := w.s.Summary(w.now, "/web").CurrentFailure(); f != nil {
		t.Errorf("the restored configuration has the failure %+v", f)
	}
}

func TestCrashingUpdateFailsAndKeepsOldInstances(t *testing.T) {
	for name, c := range map[string]struct {
		fields     string
		stopsFirst int
	}{
		"default":    {`"instances":3`, 0},
		"stop first": {oneAtATime, 1},
		"volumes":    {threeWithVolumes, 1},
		"global":     {`"mode":"global"`, 1},
		"canary":     {`"instances":3,"upgradeStrategy":{"canary":1,"autoPromote":true}`, 0},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTrialWorld(t, c.fields)
			w.wantStops(c.stopsFirst, trialUpdate)
			w.crash(2)
			w.wantVerdict(VerdictPending, "")
			w.crash(1)
			w.lead()
			w.wantVerdict(VerdictFailed, "no database; deploy a fix, or run `muster service rollback /web 1`")
			w.expectHistory("2:false 1:true")
		})
	}
}

func TestCrashingPodKeepsItsPredecessor(t *testing.T) {
	const pod = `run :: {"id":"/web","containers":[` +
		`{"name":"c","exec":{"command":{"shell":%q}},"resources":{"cpus":1,"mem":32}}]}`
	w := newEmptyTrialWorld(t)
	w.playLines(fmt.Sprintf(pod, "v1"))
	w.playLines(w.launch()+"RUNNING", fmt.Sprintf(pod, "v2"))
	w.crash(3)
	w.wantVerdict(VerdictFailed, "no database")
}

func TestWaveWaitsForStableInstances(t *testing.T) {
	w := newTrialWorld(t, `"mode":"global","upgradeStrategy":{"minimumHealthCapacity":0,`+
		`"rollout":{"pauseSeconds":0,"waves":[{"percent":1}]}}`)
	w.wantStops(1, trialUpdate)
	w.wantStops(0, w.launch()+"RUNNING", "wait 9s")
	w.wantStops(2, "wait 2s")
}

func TestCanaryIsPromotableOnlyWhenStable(t *testing.T) {
	w := newTrialWorld(t, `"instances":2,"upgradeStrategy":{"canary":1}`)
	w.playLines(trialUpdate)
	w.playLines(w.launch()+"RUNNING", "wait 9s")
	if w.s.Summary(w.now, "/web").Canary.Promotable {
		t.Error("the canary is promotable after 9 s")
	}
	w.playLines("wait 1h")
	w.wantVerdict(VerdictPending, "")
}

func TestUpdateIsObservedOnce(t *testing.T) {
	for _, fields := range []string{oneAtATime, `"mode":"global"`} {
		w := newTrialWorld(t, fields)
		w.wantStops(1, trialUpdate)
		w.wantStops(0, w.launch()+"RUNNING", "wait 9s")
		w.wantStops(1, "wait 1s")
		w.wantStops(1, w.launch()+"RUNNING")
		w.wantStops(0, w.launch()+"RUNNING")
		w.wantVerdict(VerdictStable, "")
	}
}

func TestEachInstanceIsObservedAfterAFailure(t *testing.T) {
	w := newTrialWorld(t, oneAtATime)
	w.wantStops(1, trialUpdate)
	w.crash(3)
	for _, stops := range []int{1, 1, 0} {
		w.wantStops(0, w.launch()+"RUNNING", "wait 9s")
		w.wantStops(stops, "wait 1s")
	}
	w.wantVerdict(VerdictStable, "")
	w.expectHistory("2:true 1:true")
}

func TestEachInstanceWithVolumesIsObserved(t *testing.T) {
	w := newTrialWorld(t, threeWithVolumes)
	w.wantStops(1, `change /web undo=5s :: {"cmd":"v2"}`)
	for _, stops := range []int{1, 1, 0} {
		w.wantStops(0, w.launch()+"RUNNING", "wait 9s")
		w.wantStops(stops, "wait 1s")
	}
	w.expectHistory("2:true 1:true")
}

func TestNewLeaderObservesAgain(t *testing.T) {
	w := newTrialWorld(t, `"instances":1`)
	w.wantStops(0, trialUpdate, trialOffer, "is web#2 RUNNING", "wait 9s", "lead", "is web#1 RUNNING", "wait 1m")
	w.wantStops(0, "is web#2 RUNNING", "wait 9s")
	w.wantStops(1, "wait 1s")
	w.wantVerdict(VerdictStable, "")
}

func TestNothingTimesOutBeforeNewLeaderTakesOver(t *testing.T) {
	w := newTrialWorld(t, `"instances":1`)
	w.playLines(trialUpdate, trialOffer, "is web#2 RUNNING", "lead")
	w.s.tookOver, w.s.lastSettled = time.Time{}, time.Time{} // the API serves reads before the first tick
	w.wantVerdict(VerdictPending, "")
}

func TestUnprovenVersionDoesNotOutliveWorkingOne(t *testing.T) {
	w := newTrialWorld(t, `"instances":1,"killSelection":"OLDEST_FIRST"`)
	out := w.playLines(trialUpdate, trialOffer, "is web#2 RUNNING", `change /web force :: {"cmd":"v3"}`)
	if strings.Contains(out, "kill web#1") || !strings.Contains(out, "kill web#2") {
		t.Errorf("got\n%s", out)
	}
}

func TestFirstDeploymentWithoutChecksMustKeepRunning(t *testing.T) {
	for state, want := range map[string]VerdictState{
		"RUNNING": VerdictStable, "FAILED": VerdictPending, "FINISHED": VerdictPending,
	} {
		w := newEmptyTrialWorld(t)
		w.playLines(`run :: {"id":"/web","cmd":"v1"}`)
		is := w.launch()
		w.playLines(is+"RUNNING", "wait 2s")
		w.wantVerdict(VerdictPending, "")

		w.playLines(is+state, "wait 1s")
		w.wantVerdict(want, "")
	}
}

func TestCrashReopensFirstDeployment(t *testing.T) {
	const run = `run :: {"id":"/web","cmd":"v1"}`
	w := newEmptyTrialWorld(t)
	w.playLines(run)
	w.crash(3)
	w.wantVerdict(VerdictFailed, "no database")

	w.playLines(run)
	w.wantVerdict(VerdictPending, "")
	w.playLines(w.launch()+"RUNNING", "wait 10s")
	w.wantVerdict(VerdictStable, "")
}

func TestRepairOfCrashingServiceIsObserved(t *testing.T) {
	for _, repair := range []string{trialUpdate, `run :: {"id":"/web","cmd":"v1","instances":1}`} {
		w := newTrialWorld(t, `"instances":1`)
		w.playLines("is web#1 FAILED", "wait 5s")
		w.crash(2)
		w.playLines(w.launch()+"FAILED", repair)
		w.playLines(w.launch()+"RUNNING", "wait 9s")
		w.wantVerdict(VerdictPending, "")
		w.playLines("wait 1s")
		w.wantVerdict(VerdictStable, "")
	}
}

func TestServiceMayFailWhileOthersStart(t *testing.T) {
	w := newEmptyTrialWorld(t)
	w.playLines(`run :: {"id":"/web","cmd":"v1"} ;; {"id":"/db","cmd":"v1","instances":0}`)
	w.crash(4)
	w.wantVerdict(VerdictPending, "")
	w.crash(2)
	w.wantVerdict(VerdictFailed, "no database")
}

func TestUndoAfterUsesVerdict(t *testing.T) {
	w := newTrialWorld(t, `"instances":2`)
	w.playLines(`change /web undo=30s :: {"cmd":"v2"}`)
	w.crash(3)
	w.wantStops(0, "wait 9s")
	if got := w.s.App("/web").Cmd; got != "v1" {
		t.Fatalf("the crashing update has ended with %s", got)
	}

	w.playLines(`change /web undo=3s :: {"cmd":"v3"}`)
	w.wantStops(2, w.launch()+"RUNNING", "wait 10s")
	if got := w.s.App("/web").Cmd; got != "v3" {
		t.Fatalf("the working update has ended with %s", got)
	}
}

func TestVerdictOnOneTimeInstance(t *testing.T) {
	w := newTrialWorld(t, `"restartPolicy":"never"`)
	w.playLines("is web#1 FINISHED", trialUpdate, trialOffer, "is web#2 RUNNING", "is web#2 FINISHED")
	w.wantVerdict(VerdictStable, "")

	w.playLines(`change /web undo=30s :: {"cmd":"v3"}`)
	w.crash(1)
	w.wantVerdict(VerdictFailed, "no database")
	w.playLines("wait 30s")
	if got := w.s.App("/web").Cmd; got != "v2" {
		t.Errorf("the update has ended with %s", got)
	}
}

func TestEndlessWaitFailsDeployment(t *testing.T) {
	const check = `[{"protocol":"COMMAND","command":{"value":"false"}}]`
	for cause, lines := range map[string][]string{
		"no node has accepted": {trialUpdate, "wait 59s"},
		"not healthy after 5m": {
			`change /web :: {"healthChecks":` + check + `}`, trialOffer, "is web#2 RUNNING unhealthy", "wait 299s",
		},
		"has not stayed ready": {
			`change /web :: {"readinessChecks":` + check + `}`, trialOffer, "is web#2 RUNNING", "wait 599s",
		},
	} {
		w := newTrialWorld(t, `"instances":1`)
		w.wantStops(0, lines...)
		w.wantVerdict(VerdictPending, "")
		w.wantStops(0, "wait 1s")
		w.wantVerdict(VerdictFailed, cause)
	}
}

// reportUsage lets the three nodes report that all of one resource is in use.
func (w trialWorld) reportUsage(name string) {
	all := w.nodeResources()
	w.cluster.Unoffered = func() (list []placement.Machine) {
		for _, host := range []string{"a", "b", "c"} {
			info := &mesos.AgentInfo{Id: &mesos.AgentID{Value: new("agent-" + host)}, Hostname: &host, Resources: all.Proto()}
			list = append(list, placement.MachineOf(info, all.Proto()...).WithUsage(all.Named(name).Proto(), false))
		}
		return list
	}
}

func TestSelfBlockedUpdate(t *testing.T) {
	w := newTrialWorld(t, `"instances":3,"cpus":3`)
	w.reportUsage("cpus")
	w.wantStops(0, trialUpdate, "wait 10s")
	w.wantVerdict(VerdictFailed, "set upgradeStrategy.minimumHealthCapacity to 0.666")

	// Stopping an instance would not free enough.
	w.wantStops(0, `change /web force :: {"cpus":4,"upgradeStrategy":{"minimumHealthCapacity":0.9}}`, "wait 1m")
	w.wantVerdict(VerdictFailed, "no node has accepted")

	w.wantStops(1, `change /web force :: {"cpus":3}`, "wait 10s")
	w.wantStops(0, "wait 30s", "offer a "+trialResources, "is web#4 RUNNING", "wait 9s")
	w.wantStops(1, "wait 1s")
}

func TestUpdateBlockedByItsOwnQuota(t *testing.T) {
	q := newQuotaWorld(t)
	q.quota["cpus"] = 2
	q.expect(2, 2, `run :: {"id":"/shop/web","cmd":"v1","instances":2}`)
	w := trialWorld{q.world}
	w.reportUsage("disk")

	q.expect(2, 2, q.all("/shop/web", "RUNNING"), `change /shop/web :: {"cmd":"v2"}`)
	w.wantStops(0, "wait 5s")
	v := w.s.Summary(w.now, "/shop/web").Verdict
	if v.Kind != FailureSelfBlocked || !strings.Contains(v.Cause, "quota") || strings.Contains(v.Cause, "as on a") {
		t.Errorf("got the verdict %+v", v)
	}

	// The quota of an old instance is too small for a larger one.
	w.wantStops(0, `change /shop/web force :: {"cpus":2,"upgradeStrategy":{"minimumHealthCapacity":0.9}}`, "wait 1m")
	w.wantStops(1, `change /shop/web force :: {"cpus":1}`, "wait 10s")
}

func TestStartingTaskIsCheckedMoreOften(t *testing.T) {
	w := newWorld(t)
	w.playLines(`run :: {"id":"/web","cmd":"v1","healthChecks":[{"protocol":"TCP"}]}`, trialOffer)
	if got := w.infos["web#1"].(*mesos.TaskInfo).GetHealthCheck().GetStartIntervalSeconds(); got != 2 {
		t.Errorf("got the start interval %v, want 2", got)
	}
}

func TestLateCrashesFailTheDeployment(t *testing.T) {
	w := newTrialWorld(t, `"instances":1`)
	w.wantStops(1, trialUpdate, trialOffer, "is web#2 RUNNING", "wait 10s")
	w.playLines("wait 5s", "is web#2 FAILED", "wait 5s")
	for range 2 {
		is := w.launch()
		w.playLines(is+"RUNNING", "wait 15s")
		w.wantVerdict(VerdictPending, "")
		w.playLines(is+"FAILED", "wait 5s")
	}
	w.wantVerdict(VerdictFailed, "rollback /web 1")
	w.expectHistory("2:false 1:true")

	w.playLines(w.launch()+"RUNNING", "wait 31s")
	w.wantVerdict(VerdictStable, "")
}

func TestRemedyForBadSecretRollsBackTheSecret(t *testing.T) {
	w := newEmptyTrialWorld(t)
	w.setSecret("/pw", false)
	w.playLines(`run :: {"id":"/web","cmd":"v1","secrets":{"pw":{"source":"pw"}},"env":{"PW":{"secret":"pw"}}}`)
	w.playLines(w.launch()+"RUNNING", "wait 1m")

	w.setSecret("/pw", false)
	w.rollSecrets()
	w.crash(3)
	w.wantVerdict(VerdictFailed, "`muster secret rollback /pw 1`")
}

func TestScalingDownUnblocksUpdate(t *testing.T) {
	w := newTrialWorld(t, `"instances":3,"cpus":3`)
	w.reportUsage("cpus")
	w.wantStops(0, trialUpdate, "wait 10s")
	w.wantVerdict(VerdictFailed, "`muster service scale /web 2`")
	w.wantStops(1, `change /web force :: {"instances":2}`)
}

func TestSelfBlockedUpdateKeepsTheOnlyInstance(t *testing.T) {
	w := newTrialWorld(t, `"instances":1,"cpus":3,"upgradeStrategy":{"minimumHealthCapacity":0.5}`)
	w.reportUsage("cpus")
	w.wantStops(0, trialUpdate, "wait 10s")
	w.wantVerdict(VerdictFailed, "only in place of an old one")
}

const threeFullNodes = `"instances":3,"cpus":3,"upgradeStrategy":{"minimumHealthCapacity":0.9}`

func TestBadSelfBlockedUpdateStopsOneInstance(t *testing.T) {
	w := newTrialWorld(t, threeFullNodes)
	w.reportUsage("cpus")
	w.wantStops(1, trialUpdate, "wait 10s")
	w.wantStops(0, "offer a "+trialResources, "is web#4 FAILED", "wait 30s")
}

func TestLaterInstanceIsObservedInFull(t *testing.T) {
	w := newTrialWorld(t, `"instances":2`)
	w.wantStops(1, trialUpdate, trialOffer, "is web#3 RUNNING", "wait 5s", "is web#4 RUNNING", "wait 5s")
	w.wantStops(1, "wait 5s")
}

func TestFailureSuspendsProofOfStartingInstances(t *testing.T) {
	w := newTrialWorld(t, `"instances":3`)
	w.wantStops(1, trialUpdate, trialOffer, "is web#4 RUNNING", "wait 10s")
	w.wantStops(0, "is web#5 FAILED", "is web#6 RUNNING", "wait 9s")
	w.wantStops(1, "wait 1s")
}

func TestStableInstanceDoesNotExcuseACrashingOne(t *testing.T) {
	w := newTrialWorld(t, `"instances":2`)
	w.playLines(trialUpdate, trialOffer, "is web#3 FAILED", "wait 5s")
	w.crash(2)
	w.wantStops(1, "is web#4 RUNNING", "wait 10s")
	w.wantVerdict(VerdictFailed, "no database")
}

func TestFailedCheckRestartsObservation(t *testing.T) {
	w := newTrialWorld(t, `"instances":1`)
	w.playLines(`change /web :: {"healthChecks":[{"protocol":"COMMAND","command":{"value":"true"}}]}`)
	is := w.launch() + "RUNNING "
	w.wantStops(0, is+"healthy", "wait 5s", is+"unhealthy", "wait 1s", is+"healthy", "wait 9s")
	w.wantStops(1, "wait 1s")
}

func TestOfflineRestartAfterAnUpdateIsNoStall(t *testing.T) {
	w := newEmptyTrialWorld(t)
	w.playLines("wait 1h", `run :: {"id":"/web","cmd":"v1"}`)
	w.playLines(w.launch()+"RUNNING", "wait 15s")
	w.wantVerdict(VerdictStable, "")

	i := w.s.services["/web"].sortedInstances()[0]
	status := &mesos.TaskStatus{
		TaskId: &mesos.TaskID{Value: &i.Task}, AgentId: &mesos.AgentID{Value: &i.Agent},
		State: mesos.TaskState_TASK_RUNNING.Enum(),
	}
	tasklabel.OfflineRestarts{Count: 1, Time: w.now, Cause: "the machine has rebooted"}.AddTo(status)
	w.handle(&scheduler.Event{Type: scheduler.Event_UPDATE.Enum(), Update: &scheduler.Event_Update{Status: status}})
	w.playLines("wait 1s")
	w.wantVerdict(VerdictPending, "")
	w.playLines("wait 1m")
	w.wantVerdict(VerdictStable, "")
}
