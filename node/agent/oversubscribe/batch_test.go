package oversubscribe

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
	"muster/telemetry/qos"
)

// batchDriver records the weights of the batch class, whose containers all have a runnable thread.
type batchDriver struct {
	*isolatetest.Driver
	mu      sync.Mutex
	weights isolate.BatchWeights
	calls   int
	starts  chan struct{}
}

func (d *batchDriver) SetBatchWeights(now, _ isolate.BatchWeights) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.weights = now
	d.calls++
	return nil
}

func (*batchDriver) IsRunnable(isolate.ID) (bool, error) { return true, nil }

func (d *batchDriver) BatchStarts() <-chan struct{} { return d.starts }

func (d *batchDriver) last() (isolate.BatchWeights, int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.weights, d.calls
}

// idleMeter claims that all containers are idle, as they are if another process of the machine starves them.
type idleMeter struct{ *fakeMachine }

func (idleMeter) Idle() <-chan struct{} { return make(chan struct{}) }

func batchLabels() *mesos.Labels {
	return &mesos.Labels{Labels: []*mesos.Label{{Key: new(tasklabel.CPUClass), Value: new(tasklabel.BatchClass)}}}
}

func TestStarvedBatchTaskIsPromoted(t *testing.T) {
	for name, c := range map[string]struct {
		cfg           Config
		starting, pod bool
	}{
		"running":                  {},
		"starting":                 {starting: true},
		"in a pod":                 {pod: true},
		"without oversubscription": {cfg: Config{Off: true}},
		"without QoS":              {cfg: Config{NoQoS: true}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				hold := make(chan struct{})
				release := sync.OnceFunc(func() { close(hold) })
				if !c.starting {
					release()
				}
				r := newRig(t)
				r.driver = isolatetest.NewDriver(func(isolate.Spec) isolatetest.Behavior { return isolatetest.Behavior{Hold: hold} })
				defer r.ready().end()
				g := &fakeMachine{began: time.Now(), busy: map[string]float64{"another process": 4}}
				driver := &batchDriver{Driver: r.driver, starts: make(chan struct{}, 1)}
				c.cfg.File = r.file()
				o, err := New(c.cfg, r.agent, idleMeter{g}, driver, g.machine, nil)
				if err != nil {
					t.Fatal(err)
				}
				ctx, stop := context.WithCancel(t.Context())
				done := make(chan error)
				go func() { done <- o.Run(ctx) }()

				time.Sleep(time.Minute + time.Second) // the node is idle, and samples rarely
				job := needs(command("job"), "cpus:1;mem:32")
				if c.pod {
					pod := defaultExecutor("pod")
					pod.Labels = batchLabels()
					r.group(frameworkInfo(), pod, job)
				} else {
					job.Labels = batchLabels()
					r.launch(frameworkInfo(), job)
				}
				driver.starts <- struct{}{}
				time.Sleep(time.Second)
				if w, _ := driver.last(); w.Class < 1 || w.Tasks[string(r.root("job"))] < 1 {
					t.Errorf("weights = %+v, want a promotion", w)
				}

				release()
				r.settle()
				r.exit("job")
				time.Sleep(10 * time.Second)
				w, calls := driver.last()
				time.Sleep(time.Minute)
				if _, later := driver.last(); w.Class != 0 || later != calls {
					t.Errorf("without batch tasks, the weights are %+v and were set %d more times", w, later-calls)
				}
				stop()
				if err := <-done; err != nil {
					t.Error(err)
				}
			})
		})
	}
}

func TestStartingTaskIsStalledOnlyAfterTwoProbes(t *testing.T) {
	o := &Oversubscriber{control: &batchDriver{}}
	for i, want := range []bool{false, true} {
		tasks := []qos.NonRevocable{{ID: "job", Batch: true, Starting: true}}
		o.markStalled(tasks)
		if got := tasks[0].Stalled; got != want {
			t.Errorf("probe %d: stalled = %v, want %v", i+1, got, want)
		}
	}
}
