package oversubscribe

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/node/agent"
	"muster/offers/mesos"
	"muster/telemetry"
	"muster/telemetry/qos"
)

// Time.Sub uses the monotonic clock if both times have a monotonic reading. That would hide a jump of the wall clock.
func TestDefaultClockHasNoMonotonicReading(t *testing.T) {
	if now := (Config{}).withDefaults().Now(); now != now.Round(0) {
		t.Errorf("the default clock returned %v, want a time without a monotonic reading", now)
	}
}

// unreadableMachine is a fakeMachine whose readings can be made to fail or to stop updating.
type unreadableMachine struct {
	*fakeMachine
	proc, counters atomic.Bool
	stuck          atomic.Pointer[telemetry.Usage]
}

func (b *unreadableMachine) Usage(id string) (telemetry.Usage, bool) {
	if u := b.stuck.Load(); u != nil {
		return *u, true
	}
	return b.fakeMachine.Usage(id)
}

var errNoFiles = errors.New("too many open files")

func (b *unreadableMachine) machine() (telemetry.Machine, error) {
	if b.proc.Load() {
		return telemetry.Machine{}, errNoFiles
	}
	return b.fakeMachine.machine()
}

func (b *unreadableMachine) ReadCounters(ids []string) (map[string]telemetry.Counters, error) {
	if b.counters.Load() {
		return nil, errNoFiles
	}
	return b.fakeMachine.ReadCounters(ids)
}

// If the machine's usage cannot be read, the Oversubscriber must not assume that non-task processes use no CPU.
func TestRevocableTotalDoesNotGrowWhileUsageIsUnreadable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t).ready()
		defer r.end()
		b := &unreadableMachine{fakeMachine: &fakeMachine{began: time.Now(), busy: map[string]float64{"cron": 1.5}, waits: map[string]float64{}}}
		r.launch(frameworkInfo(), needs(command("web"), "cpus:4;mem:512"))
		l, stop := r.oversubscribeWith(b, b.machine, Config{})
		defer stop()
		time.Sleep(2 * time.Minute)
		before := l.Report().Now.Revocable.CPUs
		b.proc.Store(true)
		time.Sleep(time.Minute)
		if now := l.Report().Now; before < .2 || now.Revocable.CPUs > before || math.Abs(now.System-1.5) > .1 {
			t.Errorf("%v CPUs are revocable (previously %v) and system usage is %v; want no increase and a system "+
				"usage of 1.5", now.Revocable.CPUs, before, now.System)
		}
		b.proc.Store(false)
		r.launch(frameworkInfo(partitionAware), revocableTask("batch", "0.2"))
		for _, fails := range []*atomic.Bool{&b.proc, &b.counters} {
			time.Sleep(time.Minute)
			fails.Store(true)
			time.Sleep(20 * time.Second)
			if revocable := l.Report().Now.Revocable.CPUs; revocable > .2 {
				t.Errorf("%v CPUs are revocable while usage cannot be measured, want at most 0.2", revocable)
			}
			fails.Store(false)
		}
		time.Sleep(time.Minute)
		if now := l.Report(); now.Now.Revocable.CPUs < before-.1 || len(now.Corrections) != 0 {
			t.Errorf("after measuring resumed, %v CPUs are revocable with corrections %v; want about %v and no "+
				"corrections", now.Now.Revocable.CPUs, now.Corrections, before)
		}
	})
}

// Revocable memory is reclaimed even from a task whose CPUs are not revocable.
func TestTaskWithOnlyRevocableMemoryIsEvicted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t).ready()
		defer r.end()
		g := &fakeMachine{began: time.Now(), busy: map[string]float64{}, waits: map[string]float64{}}
		r.launch(frameworkInfo(), needs(command("web"), "cpus:1;mem:2048"))
		l := r.oversubscribe(g, Config{})
		time.Sleep(time.Minute)
		r.launch(frameworkInfo(partitionAware), needs(command("cache"), "cpus:1;mem{REV}:64"))
		r.wantRuns("cache")
		web, cache := string(r.container("web")), r.container("cache")
		g.set(func() { g.waits[web], g.busy[string(cache)] = .2, 1 })
		time.Sleep(10 * time.Second)
		if cpus, frozen := r.driver.Throttling(cache); frozen || !math.IsInf(cpus, 1) {
			t.Errorf("a task with non-revocable CPUs has CPU limit %v after corrections %v, want it neither limited "+
				"nor frozen", cpus, l.Report().Corrections)
		}
		g.set(func() { g.mem = .8 })
		time.Sleep(5 * time.Second)
		r.settle()
		if s := r.last("cache"); s.GetReason() != mesos.TaskStatus_REASON_CONTAINER_PREEMPTED {
			t.Errorf("under memory pressure the task has status %v, want it preempted", s)
		}
	})
}

// A task whose memory is not revocable is not evicted when memory usage is high. CPUs are still oversubscribed in that
// situation.
func TestMemoryPressureSparesTaskWithOnlyRevocableCPUs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t).ready()
		defer r.end()
		g := &fakeMachine{began: time.Now(), busy: map[string]float64{}, waits: map[string]float64{}, mem: .9}
		r.launch(frameworkInfo(), needs(command("web"), "cpus:3.8;mem:512"))
		l := r.oversubscribe(g, Config{})
		time.Sleep(time.Minute)
		r.launch(frameworkInfo(partitionAware), needs(command("batch"), "cpus{REV}:0.5;mem:128"))
		time.Sleep(time.Minute)
		r.settle()
		r.wantRuns("batch")
		if now := l.Report().Now; now.Revocable.CPUs < 1 || now.Revocable.Mem != 0 {
			t.Errorf("revocable resources = %v, want at least 1 CPU and no memory", now.Revocable)
		}
	})
}

// slowMachine is a fakeMachine that is slow to read, like a node with thousands of threads that must be read one by
// one.
type slowMachine struct {
	*fakeMachine
	spent atomic.Int64
}

func (g *slowMachine) ReadCounters(ids []string) (map[string]telemetry.Counters, error) {
	const long = 40 * time.Millisecond
	time.Sleep(long)
	g.spent.Add(int64(long))
	return g.fakeMachine.ReadCounters(ids)
}

// Monitoring must use little CPU itself, and must still detect contention.
func TestMonitoringUsesAtMostATenthOfACPU(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t).ready()
		defer r.end()
		g := &slowMachine{fakeMachine: &fakeMachine{began: time.Now(), busy: map[string]float64{}, waits: map[string]float64{}}}
		r.launch(frameworkInfo(), needs(command("web"), "cpus:4;mem:512"))
		l, stop := r.oversubscribeWith(g, g.machine, Config{})
		defer stop()
		time.Sleep(time.Minute)
		r.launch(frameworkInfo(partitionAware), revocableTask("batch", "1"))
		web, batch := string(r.container("web")), string(r.container("batch"))
		g.set(func() { g.busy[batch] = 1 })
		time.Sleep(time.Second)
		before := g.spent.Load()
		time.Sleep(time.Minute)
		if share := time.Duration(g.spent.Load() - before).Minutes(); share > .1 {
			t.Errorf("sampling used %.0f%% of a CPU, want at most 10%%", 100*share)
		}
		g.set(func() { g.waits[web] = .2 })
		time.Sleep(3 * time.Second)
		if n := l.Report().Violations.Count; n == 0 {
			t.Error("the report has no QoS violations, want at least one")
		}
	})
}

// After a suspend, the usage history keeps its timestamps and the predictions continue without a gap.
func TestSuspendDoesNotShiftHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t).ready()
		defer r.end()
		r.launch(frameworkInfo(), needs(command("web"), "cpus:4;mem:512"))
		web := string(r.container("web"))
		g := &fakeMachine{began: time.Now(), busy: map[string]float64{web: 1}, waits: map[string]float64{}}
		var slept atomic.Int64
		asleep := func() time.Duration { return time.Duration(slept.Load()) }
		l := r.oversubscribe(g, Config{Estimator: "learned", Slept: asleep, Now: func() time.Time { return time.Now().Add(asleep()) }})
		time.Sleep(2 * time.Hour)
		before := l.Report().Now.Revocable.CPUs
		slept.Store(int64(8*time.Hour + 7*time.Minute))
		time.Sleep(20 * time.Minute)
		if now := l.Report().Now.Revocable.CPUs; before < 1 || now < before-.1 {
			t.Errorf("%v CPUs are revocable after the suspend, want about the previous %v (at least 1)", now, before)
		}
		_, day := l.History().Steps(web)
		if seen := slices.IndexFunc(day, func(s telemetry.Step) bool { return !s.Seen }); seen < 23 || seen > 25 || len(day)-seen < 8*12 {
			t.Errorf("the history has %d steps with the first gap at step %d, want about 24 measured steps and then "+
				"a gap of 8 hours", len(day), seen)
		}
	})
}

// If a node's role is changed to one that runs no tasks, the node does not oversubscribe the resources of its remaining
// tasks.
func TestRetiredAgentOffersNoRevocableResources(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t).ready()
		r.launch(frameworkInfo(), needs(command("web"), "cpus:4;mem:512"))
		r.end()
		r.cfg.Retired = true
		r.ready()
		defer r.end()
		l := r.oversubscribe(&fakeMachine{began: time.Now(), busy: map[string]float64{}, waits: map[string]float64{}}, Config{})
		time.Sleep(time.Minute)
		if now := l.Report().Now; now.Allocated.CPUs != 4 || now.Revocable != (Amounts{}) {
			t.Errorf("tasks are allocated %v, and %v is revocable; want nothing revocable",
				now.Allocated, now.Revocable)
		}
	})
}

// When tasks are added to a pod, their resources are not oversubscribed until their usage is known.
func TestNewTasksOfOldPodAreNotOversubscribed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t).ready()
		defer r.end()
		r.group(frameworkInfo(), defaultExecutor("pod"), needs(command("t1"), "cpus:0.4;mem:32"))
		pod := string(r.root("t1"))
		g := &fakeMachine{began: time.Now(), busy: map[string]float64{pod: .1}, waits: map[string]float64{}}
		l := r.oversubscribe(g, Config{Estimator: "learned"})
		time.Sleep(3 * time.Hour)
		before := l.Report().Now.Revocable.CPUs
		r.group(frameworkInfo(), defaultExecutor("pod"), needs(command("t2"), "cpus:3;mem:32"))
		for range 20 {
			time.Sleep(time.Minute)
			if now := l.Report().Now; now.Revocable.CPUs > before+.1 || now.Allocated.CPUs < 3 {
				t.Fatalf("%v CPUs are revocable after the task started, want at most the previous %v: %+v",
					now.Revocable.CPUs, before, now)
			}
		}
	})
}

// A stale usage reading is ignored. A task that has not been measured for half an hour is assumed to need its full
// allocation.
func TestStaleReadingIsIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t).ready()
		defer r.end()
		r.launch(frameworkInfo(), needs(command("web"), "cpus:4;mem:512"))
		web := string(r.container("web"))
		b := &unreadableMachine{fakeMachine: &fakeMachine{began: time.Now(), busy: map[string]float64{web: 1}, waits: map[string]float64{}}}
		l, stop := r.oversubscribeWith(b, b.machine, Config{Estimator: "learned"})
		defer stop()
		time.Sleep(2 * time.Hour)
		if revocable := l.Report().Now.Revocable.CPUs; revocable < 1 {
			t.Errorf("only %v CPUs are revocable, want at least 1", revocable)
		}
		u, _ := b.Usage(web)
		b.stuck.Store(&u)
		time.Sleep(2 * time.Minute)
		if now := l.Report().Now; now.Used.CPUs < .9 {
			t.Errorf("reported usage is %v CPUs, want at least 0.9", now.Used.CPUs)
		}
		time.Sleep(time.Hour)
		if revocable := l.Report().Now.Revocable.CPUs; revocable != 0 {
			t.Errorf("%v CPUs are still revocable an hour after the last sample, want 0", revocable)
		}
	})
}

// slowFreezer is a driver whose Freeze takes half a second.
type slowFreezer struct{ *isolatetest.Driver }

func (s slowFreezer) Freeze(id isolate.ID) error {
	time.Sleep(500 * time.Millisecond)
	return s.Driver.Freeze(id)
}

// Processes that are blocked on disk I/O freeze slowly. That must not delay freezing other tasks.
func TestTasksAreFrozenConcurrently(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &Oversubscriber{agent: &agent.Agent{}, control: slowFreezer{isolatetest.NewDriver(nil)}, warned: map[string]bool{}}
		var d qos.Decision
		for i := range 10 {
			d.Targets = append(d.Targets, qos.Target{ID: strconv.Itoa(i), CPUs: 1, Frozen: true})
		}
		began := time.Now()
		l.restrainAll(d, nil)
		if took := time.Since(began); took > time.Second {
			t.Errorf("freezing the tasks blocked sampling for %v, want at most 1s", took)
		}
	})
}

// failingThaw is a driver whose first Thaw fails.
type failingThaw struct {
	*isolatetest.Driver
	called atomic.Bool
}

func (b *failingThaw) Thaw(id isolate.ID) error {
	if b.called.CompareAndSwap(false, true) {
		return errNoFiles
	}
	return b.Driver.Thaw(id)
}

// A task that a killed daemon left frozen is eventually thawed, even if oversubscription is now off.
func TestFrozenTaskIsThawedWhenOversubscriptionIsOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t).ready()
		defer r.end()
		r.agent.SetRevocable(Amounts{CPUs: 1}.revocable())
		r.launch(frameworkInfo(), revocableTask("batch", "1"))
		id := r.container("batch")
		if err := r.driver.Freeze(id); err != nil {
			t.Fatal(err)
		}
		g := &fakeMachine{began: time.Now(), busy: map[string]float64{}, waits: map[string]float64{}}
		l, err := New(Config{Off: true}, r.agent, g, &failingThaw{Driver: r.driver}, g.machine, nil)
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- l.Run(ctx) }()
		time.Sleep(5 * time.Second)
		if _, frozen := r.driver.Throttling(id); frozen {
			t.Error("the task is still frozen with oversubscription turned off, want it thawed")
		}
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// The agent does not remember the frozen state of tasks that no longer exist.
func TestFrozenStateOfRemovedTasksIsCleared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		driver := isolatetest.NewDriver(nil)
		l := &Oversubscriber{agent: &agent.Agent{}, control: driver, log: slog.New(slog.DiscardHandler), warned: map[string]bool{}}
		for i := range 100 {
			id := strconv.Itoa(i)
			if _, err := driver.Start(t.Context(), isolate.Spec{ID: isolate.ID(id)}); err != nil {
				t.Fatal(err)
			}
			l.restrainAll(qos.Decision{Targets: []qos.Target{{ID: id, CPUs: 1, Frozen: true}}}, nil)
		}
		l.restrainAll(qos.Decision{}, nil)
		time.Sleep(time.Second)
		for i := range 100 {
			if l.agent.FreezeTracker().FrozenSince(strconv.Itoa(i), time.Now()) {
				t.Errorf("removed task %d is still reported as frozen, want its state cleared", i)
			}
		}
	})
}

// Short tasks that exit before they are measured twice must still count as a cause of CPU contention.
func TestShortTasksCountAsCauseOfContention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t).ready()
		defer r.end()
		none := 0.
		r.launch(frameworkInfo(), needs(command("web"), "cpus:4;mem:512"))
		web := string(r.container("web"))
		g := &fakeMachine{began: time.Now(), busy: map[string]float64{}, waits: map[string]float64{}}
		l := r.oversubscribe(g, Config{System: &none})
		time.Sleep(40 * time.Second)
		g.set(func() { g.began, g.waits[web] = time.Now(), .2 })
		for i := range 100 {
			id := "short-" + strconv.Itoa(i)
			r.launch(frameworkInfo(partitionAware), revocableTask(id, "0.5"))
			short := string(r.container(id))
			g.set(func() { g.busy[short] = 1 })
			time.Sleep(80 * time.Millisecond)
			g.set(func() { delete(g.busy, short) })
			r.exit(id)
		}
		if now := l.Report().Now; now.Violations == 0 || now.Revocable.CPUs > .5 {
			t.Errorf("with a task that waits for a CPU 20%% of the time, got %d violations and %v revocable CPUs; "+
				"want some violations and at most 0.5 CPUs", now.Violations, now.Revocable.CPUs)
		}
	})
}

func TestWaitsFromBeforeRevocableTasksAreNoViolation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t).ready()
		defer r.end()
		r.launch(frameworkInfo(), needs(command("web"), "cpus:4;mem:512"))
		waits := map[string]float64{string(r.container("web")): .05}
		g := &fakeMachine{began: time.Now(), busy: map[string]float64{}, waits: waits}
		l := r.oversubscribe(g, Config{})
		time.Sleep(time.Minute)
		r.launch(frameworkInfo(partitionAware), revocableTask("batch", "1"))
		batch := string(r.container("batch"))
		g.set(func() { g.busy[batch] = 1 })
		time.Sleep(10 * time.Second)
		if n := len(l.Report().Corrections); n > 0 {
			t.Errorf("got %d corrections, want none", n)
		}
	})
}
