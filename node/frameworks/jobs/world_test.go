package jobs

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
	"unsafe"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/placement/placementtest"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/resource"
)

const (
	finished    = mesos.TaskState_TASK_FINISHED
	failed      = mesos.TaskState_TASK_FAILED
	killed      = mesos.TaskState_TASK_KILLED
	running     = mesos.TaskState_TASK_RUNNING
	unreachable = mesos.TaskState_TASK_UNREACHABLE
)

// world simulates the environment of a Scheduler: the registry, the agents that run tasks, and the clock.
type world struct {
	t       testing.TB
	s       *Scheduler
	now     time.Time        // has a monotonic reading, like time.Now
	policy  placement.Policy // reads cluster
	cluster placementtest.Cluster
	entries map[string][]byte
	leaders byte

	writtenBytes int

	agents     []string // agents that are offered; earlier ones have more resources
	rejecting  string   // ID of an agent that rejects every task
	suppressed bool
	loseCalls  scheduler.Call_Type // calls of this type have no effect

	launched []*mesos.TaskInfo
	running  []string
	states   map[string]mesos.TaskState // task states with which the fake leader answers RECONCILE
	killed   []string
	events   []Event
}

func newWorld(t testing.TB, jobs ...string) *world {
	now := time.Now()
	w := &world{
		t: t, now: now.Add(time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC).Sub(now)), agents: []string{"a"},
		entries: map[string][]byte{}, states: map[string]mesos.TaskState{},
	}
	w.policy = placementtest.Policy(&w.cluster)
	w.failOver()
	for _, text := range jobs {
		w.create(text)
	}
	return w
}

// jobJSON returns a job definition for tests. The argument has the form "RUN/TOP", where RUN holds extra fields for
// the "run" object and the optional TOP holds extra top-level fields.
func jobJSON(id, fields string) string {
	run, top, _ := strings.Cut(fields, " / ")
	text := `{"id":"` + id + `","run":{"cmd":"true","cpus":1,"mem":32,"disk":0`
	if run != "" {
		text += "," + run
	}
	if top != "" {
		return text + "}," + top + "}"
	}
	return text + "}}"
}

func (w *world) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// parse parses a job definition that is optionally followed by "|" and a schedule.
func (w *world) parse(text string) (*Job, []Schedule) {
	w.t.Helper()
	def, schedule, scheduled := strings.Cut(text, "|")
	j, err := ParseJob([]byte(def))
	if w.check(err); !scheduled {
		return j, []Schedule{}
	}
	s, err := ParseSchedule([]byte(schedule))
	w.check(err)
	return j, []Schedule{s}
}

func (w *world) create(text string) {
	w.t.Helper()
	j, schedules := w.parse(text)
	w.check(w.s.Create(w.now, j, schedules...))
	w.settle()
}

func (w *world) replace(text string) {
	w.t.Helper()
	j, schedules := w.parse(text)
	w.check(w.s.Replace(w.now, j, schedules))
	w.settle()
}

func (w *world) start(id string) Run {
	w.t.Helper()
	r, err := w.s.Start(w.now, id, nil)
	w.check(err)
	w.settle()
	return r
}

// load returns a Scheduler with the stored state.
func (w *world) load() *Scheduler {
	w.t.Helper()
	w.leaders++
	s, err := New([32]byte{w.leaders}, maps.Clone(w.entries), w.policy)
	w.check(err)
	s.SetMinDeltaTasks(0)
	return s
}

// failOver replaces the Scheduler, as a change of leader does.
func (w *world) failOver() {
	w.t.Helper()
	w.s, w.suppressed = w.load(), false
	w.s.Handle(w.now, &scheduler.Event{Type: scheduler.Event_SUBSCRIBED.Enum()})
	w.settle()
}

// settle applies the Scheduler's effects, and sends offers until the Scheduler stops launching tasks.
func (w *world) settle() {
	for w.applyEffects(); !w.suppressed; {
		before := len(w.launched)
		w.offer(w.agents...)
		if w.applyEffects(); len(w.launched) == before {
			return
		}
	}
}

func (w *world) applyEffects() {
	for {
		writes, calls, events := w.s.TakeOutput()
		w.events = append(w.events, events...)
		if len(calls)+len(writes) == 0 {
			return
		}
		for _, e := range writes {
			w.writtenBytes += len(e.GetKey()) + len(e.GetValue())
			if delete(w.entries, e.GetKey()); len(e.GetValue()) > 0 {
				w.entries[e.GetKey()] = e.GetValue()
			}
		}
		for _, c := range calls {
			if c.GetType() != w.loseCalls {
				w.call(c)
			}
		}
	}
}

func (w *world) call(c *scheduler.Call) {
	switch c.GetType() {
	case scheduler.Call_SUPPRESS, scheduler.Call_REVIVE:
		w.suppressed = c.GetType() == scheduler.Call_SUPPRESS
	case scheduler.Call_RECONCILE:
		for _, t := range c.GetReconcile().GetTasks() {
			state, known := w.states[t.GetTaskId().GetValue()]
			if !known {
				state = mesos.TaskState_TASK_GONE
			}
			w.send(&mesos.TaskStatus{
				TaskId: t.GetTaskId(), AgentId: t.GetAgentId(), State: &state,
				Reason: mesos.TaskStatus_REASON_RECONCILIATION.Enum(),
			})
		}
	case scheduler.Call_KILL:
		w.killed = append(w.killed, c.GetKill().GetTaskId().GetValue())
	case scheduler.Call_ACCEPT:
		for _, op := range c.GetAccept().GetOperations() {
			for _, t := range op.GetLaunch().GetTaskInfos() {
				if w.launched = append(w.launched, t); t.GetAgentId().GetValue() == w.rejecting {
					w.send(&mesos.TaskStatus{
						TaskId: t.GetTaskId(), State: mesos.TaskState_TASK_DROPPED.Enum(),
						Source: mesos.TaskStatus_SOURCE_AGENT.Enum(), Message: new("no room"),
					})
					continue
				}
				w.running = append(w.running, t.GetTaskId().GetValue())
				w.report(t.GetTaskId().GetValue(), running)
			}
		}
	}
}

// launchedOn returns the agent of each launch.
func (w *world) launchedOn() (agents []string) {
	for _, task := range w.launched {
		agents = append(agents, task.GetAgentId().GetValue())
	}
	return agents
}

func offerOf(t testing.TB, agent string, cpus int) *mesos.Offer {
	all, err := resource.Parse(fmt.Sprintf("cpus:%d;mem:8192;disk:1000", cpus))
	if err != nil {
		t.Fatal(err)
	}
	return &mesos.Offer{
		Id: &mesos.OfferID{Value: &agent}, AgentId: &mesos.AgentID{Value: &agent}, Hostname: &agent,
		AllocationInfo: &mesos.Resource_AllocationInfo{Role: new("*")}, Resources: all.Allocate("*").Proto(),
	}
}

func (w *world) offer(agents ...string) {
	var offers []*mesos.Offer
	for i, agent := range agents {
		offers = append(offers, offerOf(w.t, agent, 8-i))
	}
	w.sendOffers(offers...)
}

func (w *world) sendOffers(offers ...*mesos.Offer) {
	w.s.Handle(w.now, &scheduler.Event{
		Type: scheduler.Event_OFFERS.Enum(), Offers: &scheduler.Event_Offers{Offers: offers},
	})
	w.s.Tick(w.now)
}

func (w *world) send(status *mesos.TaskStatus) {
	w.s.Handle(w.now, &scheduler.Event{
		Type: scheduler.Event_UPDATE.Enum(), Update: &scheduler.Event_Update{Status: status},
	})
}

func (w *world) report(task string, state mesos.TaskState) {
	w.states[task] = state
	w.send(&mesos.TaskStatus{
		TaskId: &mesos.TaskID{Value: &task}, AgentId: &mesos.AgentID{Value: new("a")}, State: &state,
	})
}

// end reports the given state for a job's running tasks, and returns their IDs. An empty job ID selects all jobs.
func (w *world) end(job string, state mesos.TaskState) (tasks []string) {
	w.running = slices.DeleteFunc(w.running, func(task string) bool {
		match := job == "" || strings.HasPrefix(task, job+"_")
		if match {
			tasks = append(tasks, task)
		}
		return match
	})
	for _, task := range tasks {
		w.report(task, state)
	}
	w.settle()
	return tasks
}

// pass advances the simulated clock. Like the real runner, it calls Tick at each deadline.
func (w *world) pass(d time.Duration) {
	for end := w.now.Add(d); ; {
		next := w.s.Deadline()
		if next.IsZero() || !next.Before(end) {
			next = end
		}
		w.now = w.now.Add(max(next.Sub(w.now), 0))
		w.s.Tick(w.now)
		if w.settle(); !w.now.Before(end) {
			return
		}
	}
}

// stepClock sets the wall clock. The monotonic reading does not move, as when an operator or NTP sets the time.
func (w *world) stepClock(by time.Duration) {
	before := w.now
	w.now = w.now.Add(by)
	type layout struct { // mirrors time.Time, which has no constructor for such values
		wall      uint64
		monotonic int64
		zone      *time.Location
	}
	(*layout)(unsafe.Pointer(&w.now)).monotonic -= int64(by)
	if w.now.Sub(before) != 0 || w.now.Round(0).Sub(before) != by {
		w.t.Fatal("failed to simulate a clock step: the memory layout of time.Time has changed")
	}
	w.s.Tick(w.now)
	w.settle()
}

func (w *world) view(id string) View {
	w.t.Helper()
	v, err := w.s.Job(id)
	w.check(err)
	return v
}

// counts holds the numbers of a job's active runs, active tasks, successful runs and failed runs.
type counts struct{ runs, tasks, succeeded, failed int }

func (w *world) expect(id string, want counts) {
	w.t.Helper()
	v := w.view(id)
	got := counts{runs: len(v.Runs), succeeded: v.History.Successes, failed: v.History.Failures}
	for _, r := range v.Runs {
		for _, t := range r.Tasks {
			if t.active() {
				got.tasks++
			}
		}
	}
	if got != want {
		w.t.Errorf("%s: got %+v, want %+v", id, got, want)
	}
}

// expectMessage checks the message of a job's last finished run.
func (w *world) expectMessage(id, part string) {
	w.t.Helper()
	v := w.view(id)
	if last := v.History.Last(); last == nil || !strings.Contains(last.Message, part) {
		w.t.Errorf("%s: the last run is %+v, want a message with %q", id, last, part)
	}
}
