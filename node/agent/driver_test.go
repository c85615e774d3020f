package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/node/agent/checkpoint"
	"muster/node/agent/supervise"
	"muster/offers/mesos"
	"muster/offers/resource"
	"muster/telemetry"
)

// flaky is a Driver whose List, Wait and Destroy each fail a given number of times.
type flaky struct {
	isolate.Driver
	mu                     sync.Mutex
	list, wait, destroy    int
	ignoreSignals          bool // signals do nothing
	starting, mostStarting int
}

var errFlaky = errors.New("not now")

func (f *flaky) fails(n *int) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	*n--
	return *n >= 0
}

func (f *flaky) List() ([]isolate.ID, error) {
	if f.fails(&f.list) {
		return nil, errFlaky
	}
	return f.Driver.List()
}

func (f *flaky) Wait(ctx context.Context, id isolate.ID) (isolate.Exit, error) {
	if f.fails(&f.wait) {
		return isolate.Exit{}, errFlaky
	}
	return f.Driver.Wait(ctx, id)
}

func (f *flaky) Destroy(ctx context.Context, id isolate.ID) error {
	if f.fails(&f.destroy) {
		return errFlaky
	}
	return f.Driver.Destroy(ctx, id)
}

func (f *flaky) Signal(id isolate.ID, sig int, all bool) error {
	if f.ignoreSignals {
		return nil
	}
	return f.Driver.Signal(id, sig, all)
}

func (f *flaky) Start(ctx context.Context, s isolate.Spec) (isolate.Status, error) {
	f.mu.Lock()
	f.starting++
	f.mostStarting = max(f.mostStarting, f.starting)
	f.mu.Unlock()
	time.Sleep(time.Second)
	f.mu.Lock()
	f.starting--
	f.mu.Unlock()
	return f.Driver.Start(ctx, s)
}

func (r *rig) readyWith(d isolate.Driver, m supervise.Meter) *rig {
	r.t.Helper()
	r.world = &world{Driver: r.driver, leader: r.leader}
	agent, err := New(r.cfg, d, m, r.leader, r.log)
	if err != nil {
		r.t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	r.agent, r.stop, r.ended = agent, stop, make(chan error, 1)
	go func() { r.ended <- agent.Run(ctx) }()
	r.connect()
	return r
}

func TestTransientDriverErrorsAreRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		if _, err := r.driver.Start(t.Context(), isolate.Spec{ID: "stray"}); err != nil {
			t.Fatal(err)
		}
		r.readyWith(&flaky{Driver: r.driver, list: 2, wait: 3, destroy: 2}, nil)
		defer r.end()
		r.launch(frameworkInfo(), command("t1"))
		time.Sleep(time.Minute)
		r.settle()
		r.wantStates("t1", starting, runs)
		r.exit("t1", isolate.Exit{Code: 2})
		time.Sleep(time.Minute)
		r.settle()
		r.wantStates("t1", starting, runs, failed)
		if ids, _ := r.driver.List(); len(ids) != 0 {
			t.Errorf("the driver still has containers %v, want none", ids)
		}
	})
}

func TestContainerThatSurvivesSIGKILLIsDestroyed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.readyWith(&flaky{Driver: r.driver, ignoreSignals: true, destroy: 1}, nil)
		defer r.end()
		r.launch(frameworkInfo(), command("t1"))
		time.Sleep(time.Second)
		r.settle()
		r.killTask("t1", nil)
		time.Sleep(12 * time.Second)
		r.settle()
		r.wantStates("t1", starting, runs)
		time.Sleep(20 * time.Second)
		r.settle()
		r.wantStates("t1", starting, runs, wasKilled)
	})
}

// A process that is stuck in the kernel cannot be killed. After a timeout, its task is reported as killed, but the
// task's resources are not given to other tasks.
func TestStuckContainerTimesOutAndKeepsResources(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		var log strings.Builder
		r.log = slog.New(slog.NewTextHandler(&log, nil))
		r.readyWith(&flaky{Driver: r.driver, ignoreSignals: true, destroy: 12}, nil)
		defer func() {
			r.end()
			if n := strings.Count(log.String(), "failed to destroy container"); n != 1 {
				t.Errorf("the failure to destroy the container was logged %d times, want 1", n)
			}
		}()
		f := frameworkInfo()
		r.launch(f, needs(command("stuck"), "cpus:3;mem:64"))
		time.Sleep(2 * time.Second)
		r.settle()
		r.killTask("stuck", nil)
		time.Sleep(55 * time.Second)
		r.settle()
		r.wantStates("stuck", starting, runs)
		time.Sleep(30 * time.Second)
		r.settle()
		r.wantStates("stuck", starting, runs, wasKilled)
		if m := r.last("stuck").GetMessage(); m != "Command was killed, but has not exited: not now" {
			t.Errorf("status message = %q, want it to report that the killed command has not exited", m)
		}
		r.launch(f, needs(command("early"), "cpus:3;mem:64"))
		time.Sleep(2 * time.Second)
		r.settle()
		if s := r.last("early"); s.GetReason() != mesos.TaskStatus_REASON_INVALID_OFFERS {
			t.Errorf("a task that needs the stuck container's resources has status %v, want REASON_INVALID_OFFERS", s)
		}
		time.Sleep(2 * time.Minute) // long enough for Destroy to succeed
		r.launch(f, needs(command("late"), "cpus:3;mem:64"))
		time.Sleep(2 * time.Second)
		r.settle()
		r.wantStates("late", starting, runs)
	})
}

// wantTotal checks the resources in the agent's last registration.
func (r *rig) wantTotal(text string) {
	r.t.Helper()
	want, err := resource.Parse(text)
	if err != nil {
		r.t.Fatal(err)
	}
	r.leader.Lock()
	defer r.leader.Unlock()
	var reported []*mesos.Resource
	for _, m := range r.leader.Received {
		if m.GetRegister() != nil {
			reported = m.GetRegister().GetAgent().GetResources()
		}
	}
	if got, err := resource.FromProto(reported); err != nil || !got.Equal(want) {
		r.t.Errorf("the agent reported offerable resources %v (error %v), want %v", got, err, want)
	}
}

// withheld returns the reasons that the agent's last registration gave for withholding resources.
func (r *rig) withheld() (why []string) {
	r.leader.Lock()
	defer r.leader.Unlock()
	for _, m := range r.leader.Received {
		if m.GetRegister() != nil {
			why = m.GetRegister().GetWithheld()
		}
	}
	return why
}

// failingCleanup is an isolate.Step whose Cleanup always fails.
type failingCleanup struct{}

func (failingCleanup) Name() string                                 { return "network" }
func (failingCleanup) Prepare(context.Context, *isolate.Spec) error { return nil }
func (failingCleanup) Cleanup(context.Context, isolate.ID) error    { return errFlaky }
func (failingCleanup) List() ([]isolate.ID, error)                  { return nil, nil }

// The container's processes eventually exit, and only the cleanup of its network keeps failing.
func TestStuckContainerKeepsOnlyPortsAfterExit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.readyWith(isolate.WithSteps(&flaky{Driver: r.driver, ignoreSignals: true, destroy: 12}, failingCleanup{}), nil)
		defer r.end()
		r.launch(frameworkInfo(), needs(command("stuck"), "cpus:3;mem:64;ports:[31000-31000]"))
		time.Sleep(2 * time.Second)
		r.settle()
		r.killTask("stuck", nil)
		time.Sleep(90 * time.Second)
		r.settle()
		r.wantStates("stuck", starting, runs, wasKilled)
		r.wantTotal("cpus:1;mem:4032;disk:1000;ports:[31001-31010]")
		time.Sleep(2 * time.Minute)
		r.settle()
		r.wantTotal("cpus:4;mem:4096;disk:1000;ports:[31001-31010]")
		if why := r.withheld(); len(why) != 1 || !strings.Contains(why[0], "network of container") {
			t.Errorf("resources are withheld for reasons %q, want one reason about the container's network", why)
		}
		r.launch(frameworkInfo(), needs(command("late"), "cpus:4;mem:64"))
		time.Sleep(2 * time.Second)
		r.settle()
		r.wantStates("late", starting, runs)
	})
}

// A stuck process survives a daemon restart, so the restart must not free its resources. This holds both before and
// after the kill has timed out.
func TestStuckContainerKeepsResourcesAfterRestart(t *testing.T) {
	for _, after := range []time.Duration{40 * time.Second, 2 * time.Minute} { // before and after the kill times out
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, nil)
			r.readyWith(&flaky{Driver: r.driver, ignoreSignals: true, destroy: 1000}, nil)
			f := frameworkInfo()
			r.launch(f, needs(command("stuck"), "cpus:3;mem:64"))
			time.Sleep(2 * time.Second)
			r.settle()
			r.killTask("stuck", nil)
			time.Sleep(after)
			r.settle()
			for _, early := range []string{"early", "later"} {
				r.end()
				r.readyWith(&flaky{Driver: r.driver, ignoreSignals: true, destroy: 12}, nil)
				time.Sleep(90 * time.Second)
				r.settle()
				r.wantStates("stuck", starting, runs, wasKilled)
				r.wantTotal("cpus:1;mem:4032;disk:1000;ports:[31000-31010]")
				r.launch(f, needs(command(early), "cpus:3;mem:64"))
				time.Sleep(2 * time.Second)
				r.settle()
				if s := r.last(early); s.GetReason() != mesos.TaskStatus_REASON_INVALID_OFFERS {
					t.Errorf("%v after the kill, a task that needs the stuck container's resources has status %v, "+
						"want REASON_INVALID_OFFERS", after, s)
				}
			}
			time.Sleep(2 * time.Minute) // long enough for Destroy to succeed
			r.wantTotal("cpus:4;mem:4096;disk:1000;ports:[31000-31010]")
			r.launch(f, needs(command("late"), "cpus:3;mem:64"))
			time.Sleep(2 * time.Second)
			r.settle()
			r.wantStates("late", starting, runs)
			r.end()
			journal, state, err := checkpoint.Open(checkpoint.Config{Dir: filepath.Join(r.cfg.Dir, "checkpoint")}, nil)
			if err != nil {
				t.Fatal(err)
			}
			if err := journal.Close(); err != nil || len(state.Lingering) > 0 {
				t.Errorf("the checkpoint still lists stuck containers %v (error %v), want none", state.Lingering, err)
			}
		})
	}
}

func TestStartsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.cfg.Concurrency = 3
		d := &flaky{Driver: r.driver}
		r.readyWith(d, nil)
		defer r.end()
		var tasks []*mesos.TaskInfo
		for i := range 12 {
			tasks = append(tasks, command(fmt.Sprint("t", i)))
		}
		r.launch(frameworkInfo(), tasks...)
		time.Sleep(3500 * time.Millisecond)
		r.settle()
		if n := len(r.driver.Running()); n != 9 || d.mostStarting != 3 {
			t.Errorf("%d containers are running after 3s and at most %d started concurrently, want 9 and 3",
				n, d.mostStarting)
		}
		r.killTask("t11", nil) // kill the task while it is being started
		time.Sleep(time.Minute)
		r.settle()
		if n := len(r.driver.Running()); n != 11 {
			t.Errorf("%d containers are running, want 11", n)
		}
	})
}

func TestInterruptedStartResumesAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hold := make(chan struct{})
		r := newRig(t, func(isolate.Spec) isolatetest.Behavior { return isolatetest.Behavior{Hold: hold} }).ready()
		defer func() { r.end() }()
		r.launch(frameworkInfo(), command("t1"))
		r.wantStates("t1", starting)
		r.end()
		close(hold)
		r.ready()
		r.wantStates("t1", starting, runs)
	})
}

// meter is a fake Meter that records which containers are being measured.
type meter struct {
	mu sync.Mutex
	on map[string]bool
}

func (m *meter) Add(c telemetry.Container) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(c.Cgroups) == 0 {
		return errFlaky
	}
	m.on[c.ID] = true
	return nil
}

func (m *meter) Remove(id string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.on, id)
}

func TestContainersAreMeasuredWhileTheyExist(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		first := &meter{on: make(map[string]bool)}
		r.readyWith(r.driver, first)
		r.launch(frameworkInfo(), command("t1"))
		id := string(r.container("t1"))
		if !first.on[id] {
			t.Error("expected the running container's usage to be measured, but it is not")
		}
		r.end()
		second := &meter{on: make(map[string]bool)}
		r.readyWith(r.driver, second)
		defer r.end()
		if !second.on[id] {
			t.Error("expected the container's usage to be measured after a restart, but it is not")
		}
		r.exit("t1", isolate.Exit{})
		if len(second.on) != 0 {
			t.Error("the container's usage is still measured after it exited, want measuring to stop")
		}
	})
}
