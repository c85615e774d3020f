package oversubscribe

import (
	"math"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/telemetry"
)

// idleMachine is a fake machine with one task. The task is idle until the time busyFrom, and then uses one CPU.
type idleMachine struct {
	*fakeMachine
	busyFrom time.Time
	active   chan struct{} // closed when the task becomes busy
	reads    atomic.Int64
}

func newIdleMachine(idleFor time.Duration) *idleMachine {
	g := &idleMachine{fakeMachine: &fakeMachine{}, busyFrom: time.Now().Add(idleFor), active: make(chan struct{})}
	time.AfterFunc(idleFor, func() { close(g.active) })
	return g
}

func (g *idleMachine) Idle() <-chan struct{} {
	if time.Now().Before(g.busyFrom) {
		return g.active
	}
	return nil
}

func (g *idleMachine) Usage(string) (telemetry.Usage, bool) {
	g.reads.Add(1)
	return telemetry.Usage{At: time.Now(), CPU: max(0, time.Since(g.busyFrom))}, true
}

func TestIdleTasksAreSampledRarelyWithoutSkewingTheMean(t *testing.T) {
	for _, c := range []struct {
		name      string
		off       bool
		idleReads float64
	}{{"oversubscription off", true, 36}, {"oversubscription on", false, 36}} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t).ready()
				defer r.end()
				r.launch(frameworkInfo(), needs(command("web"), "cpus:4;mem:512"))
				g := newIdleMachine(3 * time.Minute)
				o, stop := r.oversubscribeWith(g, g.machine, Config{Off: c.off})
				defer stop()
				time.Sleep(3 * time.Minute)
				if n := float64(g.reads.Load()); math.Abs(n-c.idleReads) > 2 {
					t.Errorf("the idle task was sampled %v times in 3 minutes, want %v", n, c.idleReads)
				}
				time.Sleep(time.Minute)
				if cpus, _ := o.History().Day(string(r.container("web"))); math.Abs(cpus.Mean-0.25) > 0.02 {
					t.Errorf("mean usage is %v CPUs after 3 idle minutes and 1 busy minute, want 0.25", cpus.Mean)
				}
			})
		})
	}
}

func TestEmptyNodeRarelyReadsTheMachineAndSavesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t).ready()
		defer r.end()
		g := newIdleMachine(time.Hour)
		var reads atomic.Int64
		_, stop := r.oversubscribeWith(g, func() (telemetry.Machine, error) {
			reads.Add(1)
			return g.machine()
		}, Config{})
		defer stop()
		synctest.Sleep(11 * time.Minute)
		if n := reads.Load(); n < 20 || n > 24 {
			t.Errorf("the machine was read %d times in 11 minutes, want 22", n)
		}
		if _, err := os.Stat(r.file()); !os.IsNotExist(err) {
			t.Errorf("a node without tasks saved its history: %v", err)
		}
		r.launch(frameworkInfo(), needs(command("web"), "cpus:4;mem:512"))
		synctest.Sleep(telemetry.StepLen)
		if _, err := os.Stat(r.file()); err != nil {
			t.Errorf("the task's history was not saved: %v", err)
		}
	})
}

func TestMachineIsReadOncePerSampleWithoutRevocableTasks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t).ready()
		defer r.end()
		r.launch(frameworkInfo(), needs(command("web"), "cpus:1;mem:512"))
		g := newIdleMachine(0)
		var reads atomic.Int64
		o, stop := r.oversubscribeWith(g, func() (telemetry.Machine, error) {
			reads.Add(1)
			return g.machine()
		}, Config{})
		defer stop()
		synctest.Sleep(time.Minute)

		before, windows := reads.Load(), o.Report().Violations.Windows
		synctest.Sleep(time.Minute)
		if n := reads.Load() - before; n != 60 {
			t.Errorf("the machine was read %d times in a minute, want 60", n)
		}
		if n := o.Report().Violations.Windows - windows; n != 60 {
			t.Errorf("the QoS controller learned from %d windows in a minute, want 60", n)
		}
	})
}
