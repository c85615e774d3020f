package jobs

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/resource"
)

// world is what a Scheduler sees: a registry, an agent that runs its tasks, and time.
type world struct {
	t       *testing.T
	s       *Scheduler
	now     time.Time
	entries map[string][]byte
	running []string // tasks
	killed  []string
	quiet   bool // no offers are wanted

	unreachable string // a task of which that is told to who asks
}

func newWorld(t *testing.T, jobs ...string) *world {
	w := &world{t: t, now: time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC), entries: map[string][]byte{}}
	w.lead()
	for _, text := range jobs {
		w.define(text)
	}
	return w
}

// define creates a job: its definition, and perhaps a schedule after a bar.
func (w *world) define(text string) {
	w.t.Helper()
	def, clock, scheduled := strings.Cut(text, "|")
	j, err := ParseJob([]byte(def))
	if err != nil {
		w.t.Fatal(err)
	}
	var schedules []Schedule
	if scheduled {
		c, err := ParseSchedule([]byte(clock))
		if err != nil {
			w.t.Fatal(err)
		}
		schedules = []Schedule{c}
	}
	if err := w.s.Create(w.now, j, schedules...); err != nil {
		w.t.Fatal(err)
	}
	w.settle()
}

// lead begins a new leadership with what the registry holds.
func (w *world) lead() {
	w.t.Helper()
	s, err := New([32]byte{byte(len(w.running)), byte(w.now.Unix())}, w.entries, placement.Policy{})
	if err != nil {
		w.t.Fatal(err)
	}
	w.s, w.quiet = s, false
	w.s.Handle(w.now, &scheduler.Event{Type: scheduler.Event_SUBSCRIBED.Enum()})
	w.settle()
}

// settle does what the Scheduler wants, and offers the agent to it as long as it wants offers.
func (w *world) settle() {
	for range 20 {
		writes, calls, _ := w.s.Take()
		for _, e := range writes {
			if delete(w.entries, e.GetKey()); len(e.GetValue()) > 0 {
				w.entries[e.GetKey()] = e.GetValue()
			}
		}
		for _, c := range calls {
			w.do(c)
		}
		if len(calls) == 0 && len(writes) == 0 {
			if w.quiet {
				return
			}
			w.offer()
		}
	}
}

func (w *world) do(c *scheduler.Call) {
	switch c.GetType() {
	case scheduler.Call_SUPPRESS:
		w.quiet = true
	case scheduler.Call_REVIVE:
		w.quiet = false
	case scheduler.Call_RECONCILE:
		if w.unreachable != "" {
			w.tell(w.unreachable, mesos.TaskState_TASK_UNREACHABLE)
		}
	case scheduler.Call_KILL:
		w.killed = append(w.killed, c.GetKill().GetTaskId().GetValue())
	case scheduler.Call_ACCEPT:
		for _, op := range c.GetAccept().GetOperations() {
			for _, t := range op.GetLaunch().GetTaskInfos() {
				w.running = append(w.running, t.GetTaskId().GetValue())
				w.tell(t.GetTaskId().GetValue(), mesos.TaskState_TASK_RUNNING)
			}
		}
	}
}

func (w *world) offer() {
	all, err := resource.Parse("cpus:8;mem:8192;disk:1000")
	if err != nil {
		w.t.Fatal(err)
	}
	w.s.Handle(w.now, &scheduler.Event{Type: scheduler.Event_OFFERS.Enum(), Offers: &scheduler.Event_Offers{Offers: []*mesos.Offer{{
		Id: &mesos.OfferID{Value: proto.String("o")}, AgentId: &mesos.AgentID{Value: proto.String("a")}, Hostname: proto.String("host"),
		AllocationInfo: &mesos.Resource_AllocationInfo{Role: proto.String("*")}, Resources: all.Allocate("*").Proto(),
	}}}})
}

func (w *world) tell(task string, state mesos.TaskState) {
	w.s.Handle(w.now, &scheduler.Event{Type: scheduler.Event_UPDATE.Enum(), Update: &scheduler.Event_Update{Status: &mesos.TaskStatus{
		TaskId: &mesos.TaskID{Value: &task}, AgentId: &mesos.AgentID{Value: proto.String("a")}, State: &state,
	}}})
}

// ends has all that runs end.
func (w *world) ends(state mesos.TaskState) {
	tasks := w.running
	w.running = nil
	for _, t := range tasks {
		w.tell(t, state)
	}
	w.settle()
}

// pass lets time pass, and does what is due meanwhile.
func (w *world) pass(d time.Duration) {
	end := w.now.Add(d)
	for {
		next := w.s.Deadline()
		if next.IsZero() || next.After(end) {
			break
		}
		w.now = next
		w.s.Tick(w.now)
		w.settle()
	}
	w.now = end
	w.s.Tick(w.now)
	w.settle()
}

// is compares a job's runs: how many tasks run, how many runs have succeeded and failed.
func (w *world) is(id, want string) {
	w.t.Helper()
	v, err := w.s.Job(id)
	if err != nil {
		w.t.Fatal(err)
	}
	tasks := 0
	for _, r := range v.Runs {
		for _, t := range r.Tasks {
			if t.active() {
				tasks++
			}
		}
	}
	if got := fmt.Sprintf("%d runs with %d tasks, %d succeeded, %d failed", len(v.Runs), tasks, v.History.Successes, v.History.Failures); got != want {
		w.t.Errorf("%s: %s, want %s", id, got, want)
	}
}

const nightly = `{"id":"nightly","run":{"cmd":"true","cpus":1,"mem":32,"disk":0}}|{"id":"n","cron":"30 2 * * *"`

func TestAJobRunsWhenItIsDue(t *testing.T) {
	w := newWorld(t, nightly+"}")
	w.pass(14 * time.Hour)
	w.is("nightly", "0 runs with 0 tasks, 0 succeeded, 0 failed")
	w.pass(time.Hour)
	w.is("nightly", "1 runs with 1 tasks, 0 succeeded, 0 failed")
	w.lead() // nothing is begun twice
	w.is("nightly", "1 runs with 1 tasks, 0 succeeded, 0 failed")
	w.ends(mesos.TaskState_TASK_FINISHED)
	w.is("nightly", "0 runs with 0 tasks, 1 succeeded, 0 failed")
	w.pass(24 * time.Hour)
	w.ends(mesos.TaskState_TASK_FAILED)
	w.is("nightly", "0 runs with 0 tasks, 1 succeeded, 1 failed")
}

func TestWhatWasMissedIsMadeUpForWhileItMayStart(t *testing.T) {
	for away, want := range map[time.Duration]string{
		14*time.Hour + 40*time.Minute:               "1 runs with 1 tasks, 0 succeeded, 0 failed", // 10 minutes late, of 15
		15 * time.Hour:                              "0 runs with 0 tasks, 0 succeeded, 0 failed",
		72*time.Hour - 9*time.Hour - 25*time.Minute: "1 runs with 1 tasks, 0 succeeded, 0 failed", // not once for each day
	} {
		w := newWorld(t, nightly+"}")
		w.now = w.now.Add(away)
		w.lead()
		w.is("nightly", want)
	}
}

// A clock that was a day ahead, and is corrected, does not keep jobs from running for a day.
func TestJobsRunAfterTheClockWasSetBack(t *testing.T) {
	w := newWorld(t, nightly+"}")
	right := w.now
	w.pass(15 * time.Hour) // it is 3 o'clock, and 2:30 has been
	w.ends(mesos.TaskState_TASK_FINISHED)
	w.now = right.Add(14 * time.Hour)
	w.pass(time.Hour)
	w.is("nightly", "0 runs with 0 tasks, 1 succeeded, 0 failed") // an hour less is no reason to run it twice
	w.now = right.Add(-24 * time.Hour)
	w.pass(time.Minute) // the runner looks at the clock as often
	w.pass(15 * time.Hour)
	w.is("nightly", "1 runs with 1 tasks, 1 succeeded, 0 failed")
}

func TestALeaderWithoutTheTimeHasNoJobRunTwice(t *testing.T) {
	w := newWorld(t, nightly+"}")
	w.pass(14*time.Hour + 35*time.Minute)
	w.ends(mesos.TaskState_TASK_FINISHED)
	right := w.now
	w.now = time.Unix(0, 0)
	w.lead()
	w.now = right.Add(time.Minute) // 2:30 could still be made up for
	w.lead()
	w.is("nightly", "0 runs with 0 tasks, 1 succeeded, 0 failed")
}

func TestADueRunIsSkippedWhileTheJobRuns(t *testing.T) {
	for policy, want := range map[string]string{"ALLOW": "2 runs with 2 tasks, 0 succeeded, 0 failed", "FORBID": "1 runs with 1 tasks, 0 succeeded, 0 failed"} {
		w := newWorld(t, nightly+`,"concurrencyPolicy":"`+policy+`"}`)
		w.pass(48 * time.Hour)
		w.is("nightly", want)
	}
}

func TestAFailedTaskIsStartedAgainForAWhile(t *testing.T) {
	w := newWorld(t, `{"id":"a","run":{"cmd":"false","cpus":1,"mem":32,"disk":0,"restart":{"policy":"ON_FAILURE","activeDeadlineSeconds":60}}}`)
	if _, err := w.s.Start(w.now, "a"); err != nil {
		t.Fatal(err)
	}
	w.settle()
	for range 3 {
		w.ends(mesos.TaskState_TASK_FAILED)
		w.is("a", "1 runs with 0 tasks, 0 succeeded, 0 failed")
		w.pass(2 * time.Second)
		w.is("a", "1 runs with 1 tasks, 0 succeeded, 0 failed")
	}
	w.pass(time.Minute)
	w.ends(mesos.TaskState_TASK_FAILED)
	w.is("a", "0 runs with 0 tasks, 0 succeeded, 1 failed")
}

func TestARunOfManyTasks(t *testing.T) {
	w := newWorld(t, `{"id":"a","run":{"cmd":"true","cpus":1,"mem":32,"disk":0,"count":5}}`)
	r, err := w.s.Start(w.now, "a")
	if err != nil {
		t.Fatal(err)
	}
	w.settle()
	w.is("a", "1 runs with 5 tasks, 0 succeeded, 0 failed")
	first := w.running[0]
	w.running = w.running[1:]
	w.tell(first, mesos.TaskState_TASK_FAILED) // the others are in vain
	w.settle()
	if slices.Sort(w.killed); len(w.killed) != 4 || slices.Contains(w.killed, first) {
		t.Errorf("killed %q of run %s", w.killed, r.ID)
	}
	w.ends(mesos.TaskState_TASK_KILLED)
	w.is("a", "0 runs with 0 tasks, 0 succeeded, 1 failed")
}

func TestAJobFollowsThoseItDependsOn(t *testing.T) {
	job := func(id, more string) string {
		return `{"id":"` + id + `","run":{"cmd":"true","cpus":1,"mem":32,"disk":0}` + more + `}`
	}
	w := newWorld(t, job("a", ""), job("b", ""), job("c", `,"dependencies":[{"id":"a"},{"id":"b"}]`))
	run := func(id string, state mesos.TaskState) {
		w.pass(time.Second)
		if _, err := w.s.Start(w.now, id); err != nil {
			t.Fatal(err)
		}
		w.settle()
		w.ends(state)
	}
	run("a", mesos.TaskState_TASK_FINISHED)
	run("b", mesos.TaskState_TASK_FAILED)
	w.is("c", "0 runs with 0 tasks, 0 succeeded, 0 failed")
	run("b", mesos.TaskState_TASK_FINISHED)
	w.is("c", "1 runs with 1 tasks, 0 succeeded, 0 failed")
	w.ends(mesos.TaskState_TASK_FINISHED)
	run("a", mesos.TaskState_TASK_FINISHED) // b has not run since
	w.is("c", "0 runs with 0 tasks, 1 succeeded, 0 failed")
	for _, bad := range []string{job("d", `,"dependencies":[{"id":"x"}]`), job("a", `,"dependencies":[{"id":"c"}]`)} {
		j, err := ParseJob([]byte(bad))
		if err != nil {
			t.Fatal(err)
		}
		if err := w.s.check(j, nil); err == nil {
			t.Errorf("taken: %s", bad)
		}
	}
	if _, err := w.s.Delete(w.now, "a", true); !errors.Is(err, ErrInUse) {
		t.Errorf("a job that another depends on was deleted: %v", err)
	}
}

func TestARunIsStopped(t *testing.T) {
	w := newWorld(t, `{"id":"a","run":{"cmd":"sleep 100","cpus":1,"mem":32,"disk":0,"restart":{"policy":"ON_FAILURE"}}}`)
	r, err := w.s.Start(w.now, "a")
	if err != nil {
		t.Fatal(err)
	}
	w.settle()
	if _, err := w.s.Delete(w.now, "a", false); !errors.Is(err, ErrInUse) {
		t.Errorf("a job that runs was deleted: %v", err)
	}
	if err := w.s.Stop(w.now, "a", r.ID); err != nil {
		t.Fatal(err)
	}
	w.settle()
	if len(w.killed) != 1 {
		t.Fatalf("killed %q", w.killed)
	}
	w.ends(mesos.TaskState_TASK_KILLED)
	w.is("a", "0 runs with 0 tasks, 0 succeeded, 1 failed")
	if _, err := w.s.Delete(w.now, "a", false); err != nil {
		t.Error(err)
	}
	if w.settle(); len(w.entries) != 0 {
		t.Errorf("of a deleted job is left %v", w.entries)
	}
}

// The leader that gives the agent up has never heard it, and tells of its tasks when it is asked.
func TestATaskOfAnAgentThatIsGivenUpIsStartedAgain(t *testing.T) {
	w := newWorld(t, `{"id":"a","run":{"cmd":"sleep 100","cpus":1,"mem":32,"disk":0,"restart":{"policy":"ON_FAILURE"}}}`)
	if _, err := w.s.Start(w.now, "a"); err != nil {
		t.Fatal(err)
	}
	w.settle()
	w.lead()
	w.pass(75 * time.Second)
	first := w.running[0]
	w.unreachable = first
	w.s.Handle(w.now, &scheduler.Event{Type: scheduler.Event_FAILURE.Enum(), Failure: &scheduler.Event_Failure{AgentId: &mesos.AgentID{Value: proto.String("a")}}})
	w.settle()
	w.pass(2 * time.Second)
	if len(w.running) != 2 {
		t.Fatalf("started %q", w.running)
	}
	w.tell(first, mesos.TaskState_TASK_RUNNING)
	w.settle()
	if !slices.Equal(w.killed, []string{first}) {
		t.Errorf("when the first is back, %q are ended", w.killed)
	}
	w.is("a", "1 runs with 1 tasks, 0 succeeded, 0 failed")
}

func TestANewLeaderListensForTasksThatWereGivenUp(t *testing.T) {
	w := newWorld(t, nightly+"}")
	idle := func() bool {
		s, err := New([32]byte{}, w.entries, placement.Policy{})
		if err != nil {
			t.Fatal(err)
		}
		return s.Idle()
	}
	if !idle() {
		t.Error("it subscribes before anything has run")
	}
	if _, err := w.s.Start(w.now, "nightly"); err != nil {
		t.Fatal(err)
	}
	w.settle()
	w.ends(mesos.TaskState_TASK_UNREACHABLE)
	w.is("nightly", "0 runs with 0 tasks, 0 succeeded, 1 failed")
	if idle() {
		t.Error("it would not hear that the task is back")
	}
}

func TestWrongDefinitionsNameTheField(t *testing.T) {
	for text, field := range map[string]string{
		`{"id":"A b","run":{"cmd":"x","cpus":1,"mem":32,"disk":0}}`:                                                 "/id",
		`{"id":"a","run":{"cmd":"x","cpus":0,"mem":32,"disk":0}}`:                                                   "/run/cpus",
		`{"id":"a","run":{"cpus":1,"mem":32,"disk":0}}`:                                                             "/",
		`{"id":"a","run":{"cmd":"x","cpus":1,"mem":32,"disk":0,"restart":{"policy":"SOMETIMES"}}}`:                  "/run/restart/policy",
		`{"id":"a","run":{"cmd":"x","cpus":1,"mem":32,"disk":0},"unheard":1}`:                                       "/",
		`{"id":"a","run":{"cmd":"x","cpus":1,"mem":32,"disk":0,"docker":{"image":"x"},"ucr":{"image":{"id":"x"}}}}`: "/run/docker",
	} {
		_, err := ParseJob([]byte(text))
		if wrong, ok := errors.AsType[app.Errors](err); !ok || !strings.HasPrefix(wrong[0].Path, field) {
			t.Errorf("%s: %v, want %s", text, err, field)
		}
	}
	for _, text := range []string{`{"id":"s","cron":"0 0 31 2 *"}`, `{"id":"s","cron":"* * * * *","timezone":"Mars"}`, `{"cron":"* * * * *"}`, `{"id":"s","cron":"* * * * *","concurrencyPolicy":"X"}`} {
		if _, err := ParseSchedule([]byte(text)); err == nil {
			t.Errorf("taken: %s", text)
		}
	}
}

func TestJobWithNetworksRunsWithoutPorts(t *testing.T) {
	for _, fields := range []string{
		`"networks":[{"mode":"host"}]`,
		`"networks":[{"mode":"container/bridge"}]`,
		`"networks":[{"mode":"container","name":"backend"}]`,
		`"networks":[{"mode":"host"}],"docker":{"image":"busybox"}`,
		`"networks":[{"mode":"container/bridge"}],"docker":{"image":"busybox"}`,
		`"networks":[{"mode":"container/bridge"}],"ucr":{"image":{"id":"busybox"}}`,
	} {
		w := newWorld(t, `{"id":"a","run":{"cmd":"true","cpus":1,"mem":32,"disk":0,`+fields+`}}`)
		if _, err := w.s.Start(w.now, "a"); err != nil {
			t.Fatal(err)
		}
		w.settle()
		w.ends(mesos.TaskState_TASK_FINISHED)
		w.is("a", "0 runs with 0 tasks, 1 succeeded, 0 failed")
	}
}
