package oversubscribe

import (
	"context"
	"errors"
	"math"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/telemetry"
	"muster/telemetry/estimate"
	"muster/telemetry/qos"
)

// fakeMachine simulates a machine whose usage the test controls. It runs on synctest's fake clock.
type fakeMachine struct {
	mu    sync.Mutex
	began time.Time
	busy  map[string]float64 // CPUs in use, by container
	waits map[string]float64 // average number of threads waiting for a CPU, by container
	swing time.Duration      // if set, usage alternates between zero and double at this interval
	mem   float64            // fraction of the machine's memory in use
}

func (g *fakeMachine) sample(id string) (cpu, waited time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	d := time.Since(g.began)
	busy := d
	if g.swing > 0 {
		busy = d.Truncate(2*g.swing) + 2*max(0, d%(2*g.swing)-g.swing)
	}
	return time.Duration(g.busy[id] * float64(busy)), time.Duration(g.waits[id] * float64(d))
}

func (g *fakeMachine) Usage(id string) (telemetry.Usage, bool) {
	cpu, waited := g.sample(id)
	return telemetry.Usage{At: time.Now(), CPU: cpu, Preempted: waited, MemWorkingSet: 64 << 20}, true
}

func (*fakeMachine) Idle() <-chan struct{} { return nil }

func (g *fakeMachine) MarkRevocable([]string) error { return nil }

func (g *fakeMachine) ReadCounters(ids []string) (map[string]telemetry.Counters, error) {
	out := map[string]telemetry.Counters{}
	for _, id := range ids {
		cpu, waited := g.sample(id)
		out[id] = telemetry.Counters{At: time.Now(), CPU: cpu, Preempted: waited}
	}
	return out, nil
}

func (g *fakeMachine) machine() (telemetry.Machine, error) {
	m := telemetry.Machine{At: time.Now(), CPUs: 4, MemTotal: 8 << 30}
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, cpus := range g.busy {
		m.Busy += time.Duration(cpus * float64(time.Since(g.began)))
	}
	m.MemAvailable = uint64((1 - g.mem) * float64(m.MemTotal))
	return m, nil
}

// set calls change while holding the machine's lock.
func (g *fakeMachine) set(change func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	change()
}

// oversubscribe runs an Oversubscriber for the rig's agent until the test ends. Unless c names an estimator, it
// predicts that tasks use half of their allocation.
func (r *rig) oversubscribe(g *fakeMachine, c Config) *Oversubscriber {
	l, stop := r.oversubscribeUntil(g, c)
	r.t.Cleanup(stop)
	return l
}

func (r *rig) oversubscribeUntil(g *fakeMachine, c Config) (*Oversubscriber, func()) {
	return r.oversubscribeWith(g, g.machine, c)
}

func (r *rig) oversubscribeWith(g Meter, machine func() (telemetry.Machine, error), c Config) (*Oversubscriber, func()) {
	r.t.Helper()
	if c.Estimator == "" {
		c.Estimate = estimate.Config{Step: time.Second, Warm: 2 * time.Second}
	}
	c.File = r.file()
	l, err := New(c, r.agent, g, r.driver, machine, nil)
	if err != nil {
		r.t.Fatal(err)
	}
	if c.Estimator == "" {
		l.estimator = estimate.Share{Fraction: .5}
	}
	done := make(chan error, 1)
	ctx, stop := context.WithCancel(context.Background())
	go func() { done <- l.Run(ctx) }()
	return l, func() {
		stop()
		if err := <-done; err != nil {
			r.t.Error(err)
		}
	}
}

// The unused part of a non-revocable task's allocation is offered as revocable. A revocable task is throttled while it
// causes CPU contention, and the throttle is lifted afterwards.
func TestRevocableTaskIsThrottledReleasedAndEvicted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t).ready()
		g := &fakeMachine{began: time.Now(), busy: map[string]float64{}, waits: map[string]float64{}}
		f := frameworkInfo(partitionAware)
		r.launch(f, needs(command("web"), "cpus:4;mem:512"))
		l := r.oversubscribe(g, Config{})
		defer r.end()
		web := string(r.container("web"))
		g.set(func() { g.busy[web] = .5 })
		time.Sleep(40 * time.Second)
		r.settle()
		// Expect 1.8 revocable CPUs: half of the 4 allocated CPUs, minus a margin of 0.2.
		if n := l.Report().Now; n.Revocable.CPUs != 1.8 || n.Allocated.CPUs != 4 {
			t.Fatalf("report = %+v, want 1.8 revocable and 4 allocated CPUs", n)
		}
		r.launch(f, revocableTask("batch", "1"))
		batch := r.container("batch")
		g.set(func() { g.busy[string(batch)] = 1 })
		time.Sleep(3 * time.Second)
		if cpus, frozen := r.driver.Throttling(batch); frozen || !math.IsInf(cpus, 1) {
			t.Errorf("the revocable task has CPU limit %v without a QoS violation, want it neither limited nor frozen",
				cpus)
		}
		// The web task now waits 20 ms per 100 ms. The cumulative wait counter jumps once when the rate changes.
		g.set(func() { g.waits[web] = .2 })
		time.Sleep(1500 * time.Millisecond)
		cpus, _ := r.driver.Throttling(batch)
		report := l.Report()
		if cpus > .5 || len(report.Corrections) == 0 || report.Corrections[0].Action != string(qos.Withhold) || report.Corrections[0].Cause != "web" {
			t.Errorf("the revocable task has CPU limit %v after corrections %+v, want at most 0.5 because of task "+
				"\"web\"", cpus, report.Corrections)
		}
		if report.Now.Revocable.CPUs != 1 {
			t.Errorf("%v CPUs are revocable, want 1", report.Now.Revocable.CPUs)
		}
		g.set(func() { g.waits[web] = 0 })
		time.Sleep(2 * time.Minute)
		if cpus, frozen := r.driver.Throttling(batch); frozen || !math.IsInf(cpus, 1) {
			t.Errorf("the task still has CPU limit %v after the violation ended, want no limit; corrections: %+v",
				cpus, l.Report().Corrections)
		}
		g.set(func() { g.mem = .8 })
		time.Sleep(2 * time.Second)
		r.settle()
		time.Sleep(time.Second)
		r.settle()
		if s := r.last("batch"); s.GetState() != mesos.TaskState_TASK_GONE || !strings.Contains(s.GetMessage(), "MB are in use") {
			t.Errorf("under memory pressure the task has status %v, want it evicted", s)
		}
	})
}

// lateFreezer is a driver whose Freeze takes effect but reports a timeout.
type lateFreezer struct{ *isolatetest.Driver }

func (s lateFreezer) Freeze(id isolate.ID) error {
	return errors.Join(s.Driver.Freeze(id), os.ErrDeadlineExceeded)
}

func TestTaskIsThawedAfterFreezeTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t).ready()
		defer r.end()
		r.launch(frameworkInfo(), command("batch"))
		id := r.container("batch")
		for name, control := range map[string]isolate.Control{"quick": r.driver, "slow": lateFreezer{r.driver}} {
			l, err := New(Config{}, r.agent, nil, control, nil, nil)
			if err != nil {
				t.Fatal(err)
			}
			for _, want := range []bool{true, false} { // the task is first frozen and then thawed
				l.restrainAll(qos.Decision{Targets: []qos.Target{{ID: string(id), CPUs: math.Inf(1), Frozen: want}}}, nil)
				if _, frozen := r.driver.Throttling(id); frozen != want {
					t.Errorf("%s: frozen %t, want %t", name, frozen, want)
				}
			}
		}
	})
}

// CPU usage by non-task processes reduces the revocable resources. Config.System can replace that measured usage with a
// fixed value.
func TestSystemUsageReducesRevocableTotal(t *testing.T) {
	none := 0.
	for _, c := range []struct {
		system *float64
		want   float64
	}{{nil, 1.3}, {&none, 1.8}} { // 1.3 = 4 CPUs - 2 predicted - 0.5 used outside tasks - 0.2 margin
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t).ready()
			g := &fakeMachine{began: time.Now(), busy: map[string]float64{"cron": .5}, waits: map[string]float64{}}
			r.launch(frameworkInfo(), needs(command("web"), "cpus:4;mem:512"))
			l := r.oversubscribe(g, Config{System: c.system})
			defer r.end()
			time.Sleep(2 * time.Minute)
			r.settle()
			if n := l.Report().Now; math.Abs(n.Revocable.CPUs-c.want) > .02 {
				t.Errorf("%v CPUs are revocable, want %v; full report: %+v", n.Revocable.CPUs, c.want, n)
			}
		})
	}
}

func TestPoolShrinksImmediatelyAndGrowsSlowly(t *testing.T) {
	var p pool
	for _, step := range []struct {
		at   time.Duration
		free float64
		want float64
		told bool
	}{
		{0, 2, 0, false}, {time.Second, 1, 0, false}, {15 * time.Second, 3, 1, true}, // grows to the minimum of the period
		{16 * time.Second, .97, 1, false}, {17 * time.Second, .5, .5, true}, {18 * time.Second, 3, .5, false},
		{30 * time.Second, 3, .5, false}, {45 * time.Second, 3, 3, true}, {46 * time.Second, .05, 0, true},
	} {
		got, reported := p.next(step.at, 15*time.Second, Amounts{CPUs: step.free})
		if got.CPUs != step.want || reported != step.told {
			t.Errorf("at %v with %v free CPUs, next() = %v CPUs, %v; want %v, %v",
				step.at, step.free, got.CPUs, reported, step.want, step.told)
		}
	}
}

// Predictions must use the average usage of each history interval. Short fluctuations must not make a task look idle or
// busier than it is, and must not count as a missed prediction.
//
// The estimator is cautious in a task's first hours, so it predicts 2.3 of 4 CPUs for a task that uses 1. With
// per-second usage it would predict 2.8.
func TestPredictionsUseStepAverages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t).ready()
		defer r.end()
		r.launch(frameworkInfo(), needs(command("web"), "cpus:4;mem:512"))
		web := string(r.container("web"))
		g := &fakeMachine{began: time.Now(), busy: map[string]float64{web: 1}, waits: map[string]float64{}, swing: 20 * time.Second}
		l := r.oversubscribe(g, Config{Estimator: "learned"})
		time.Sleep(3 * time.Hour)
		report := l.Report()
		least, most := math.Inf(1), 0.
		for _, m := range report.Since(time.Now().Add(-time.Hour)).Past {
			least, most = min(least, m.Predicted.CPUs), max(most, m.Used.CPUs)
		}
		if most < 1.9 || least < .98 || least > 2.4 {
			t.Errorf("with a mean usage of 1 CPU, peak usage = %v and lowest prediction = %v; want at least 1.9, "+
				"and 0.98 to 2.4", most, least)
		}
		if v := report.Violations; v.MissedPredictions != 0 || v.Predictions < 40 {
			t.Errorf("usage exceeded %d of %d predictions, want 0 of at least 40", v.MissedPredictions, v.Predictions)
		}
	})
}

// A node sends its learned safety margins in heartbeats, and the margins of other nodes change its predictions.
func TestNodesLearnFromEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t).ready()
		defer r.end()
		r.launch(frameworkInfo(), needs(command("web"), "cpus:4;mem:512"))
		web := string(r.container("web"))
		g := &fakeMachine{began: time.Now(), busy: map[string]float64{web: 1}, waits: map[string]float64{}, swing: 20 * time.Second}
		l := r.oversubscribe(g, Config{Estimator: "learned"})
		time.Sleep(3*time.Hour + time.Minute)
		reported := r.leader.Heartbeat()
		if own := reported.GetMarginOffsets(); own.GetNodes() != 1 || !(own.GetCpus() < 0 && own.GetMem() < 0) {
			t.Errorf("after hours of accurate predictions, the node reported %v, want negative CPU and memory "+
				"margin offsets", reported)
		}
		before := l.Report().Now.Predicted.CPUs
		others := &protocol.Lessons{Nodes: proto.Uint32(3), Cpus: proto.Float64(4)}
		r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_Heartbeat{Heartbeat: &protocol.Heartbeat{MarginOffsets: others}}})
		time.Sleep(10 * time.Minute)
		if after := l.Report().Now.Predicted.CPUs; after < before+.01 {
			t.Errorf("after frequent misses on other nodes, the prediction is %g, previously %g; want it higher",
				after, before)
		}
	})
}

// Usage is recorded for each task of a pod, but counted only once in the node's total.
func TestPodIsCountedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t).ready()
		defer r.end()
		r.group(frameworkInfo(), defaultExecutor("pod"), command("t1"), command("t2"))
		r.launch(frameworkInfo(), command("alone"))
		pod, t1, t2, alone := string(r.root("t1")), string(r.container("t1")), string(r.container("t2")), string(r.container("alone"))
		busy := map[string]float64{pod: 1, t1: .75, t2: .25, alone: .5}
		l := r.oversubscribe(&fakeMachine{began: time.Now(), busy: busy, waits: map[string]float64{}}, Config{})
		time.Sleep(11 * time.Minute)
		if now := l.Report().Now; math.Abs(now.Used.CPUs-1.5) > .01 || math.Abs(now.Allocated.CPUs-.4) > .01 {
			t.Errorf("used = %v and allocated = %v, want 1.5 and 0.4 CPUs", now.Used, now.Allocated)
		}
		for id, want := range busy {
			minute, _ := l.History().Recent(id)
			day, _ := l.History().Day(id)
			if math.Abs(minute.Mean-want) > .01 || math.Abs(day.P99-want) > .01 {
				t.Errorf("%s used %v CPUs in the last minute and %v in the last day, want %v",
					id, minute.Mean, day.P99, want)
			}
		}
	})
}

// A jump of the wall clock must only shift timestamps, and must lose no history. As without the jump, a task's
// resources must not be oversubscribed after one minute, but must be after several hours.
func TestOversubscriptionSurvivesClockJumps_Long(t *testing.T) {
	type state struct {
		early, late Amounts
		steps       int
		dated       bool // the timestamp of the last history interval matches the current clock
	}
	run := func(jumps ...time.Duration) (s state) {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t).ready()
			defer r.end()
			r.launch(frameworkInfo(), needs(command("web"), "cpus:4;mem:512"))
			web := string(r.container("web"))
			g := &fakeMachine{began: time.Now(), busy: map[string]float64{web: 1}, waits: map[string]float64{}}
			var ahead atomic.Int64
			now := func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
			l := r.oversubscribe(g, Config{Estimator: "learned", Now: now})
			for _, by := range jumps {
				time.Sleep(time.Minute)
				ahead.Add(int64(by))
			}
			time.Sleep(10*time.Minute - time.Duration(len(jumps))*time.Minute)
			s.early = l.Report().Now.Revocable
			time.Sleep(2 * time.Hour)
			s.late = l.Report().Now.Revocable
			last, day := l.History().Steps(web)
			s.steps, s.dated = len(day), now().Sub(last).Abs() < 15*time.Minute
		})
		return s
	}
	want := run()
	if want.early != (Amounts{Mem: (4096 - 512) << 20}) || want.late.CPUs < 1 || want.steps != 25 || !want.dated {
		t.Errorf("the baseline run returned %+v, want only unallocated memory early, at least 1 CPU later, and 25 "+
			"dated steps", want)
	}
	const day = 24 * time.Hour
	for name, jumps := range map[string][]time.Duration{
		"forward": {3 * day}, "back": {-3 * day}, "forward, then back": {40 * 365 * day, -40 * 365 * day}, "by little": {2 * time.Minute, -4 * time.Minute},
	} {
		if got := run(jumps...); got != want {
			t.Errorf("%s: the run with clock jumps returned %+v, want %+v as without them", name, got, want)
		}
	}
}

// The estimator's state and the report survive a restart, even if the previous daemon's clock was ahead. No task's
// history is deleted before the new agent has recovered its tasks.
func TestOversubscriptionResumesAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t).ready()
		r.launch(frameworkInfo(), needs(command("web"), "cpus:4;mem:512"))
		web := string(r.container("web"))
		g := &fakeMachine{began: time.Now(), busy: map[string]float64{web: 1}, waits: map[string]float64{}}
		l, stop := r.oversubscribeUntil(g, Config{Estimator: "learned", Now: func() time.Time { return time.Now().AddDate(1, 0, 0) }})
		time.Sleep(2 * time.Hour)
		before := l.Report().Now
		stop()
		r.end()
		r.make()
		l = r.oversubscribe(g, Config{Estimator: "learned"})
		time.Sleep(5 * time.Second)
		r.run()
		defer r.end()
		time.Sleep(time.Minute) // the revocable total grows at most every 15 s
		now := l.Report().Now
		if math.Abs(now.Revocable.CPUs-before.Revocable.CPUs) > .1 || before.Revocable.CPUs < 1 {
			t.Errorf("revocable resources are %v after the restart and %v before it, want about the same and at "+
				"least 1 CPU", now.Revocable, before.Revocable)
		}
		if past := l.Report().Past; len(past) < pastKept+6 {
			t.Errorf("%d samples were restored after the restart, want at least %d", len(past), pastKept+6)
		}
		if last, day := l.History().Steps(web); len(day) < 23 || last.After(time.Now()) {
			t.Errorf("restored %d history steps with the last at %v, want at least 23 and none in the future",
				len(day), last)
		}
	})
}
