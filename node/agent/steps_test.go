package agent

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate"
	"muster/isolate/isolatetest"
)

// stepState records what fake isolate.Steps have created on the machine. It survives agent restarts.
type stepState struct {
	mu    sync.Mutex
	held  map[string]map[isolate.ID]bool // container IDs by step name
	stuck atomic.Int64                   // number of cleanups that will still fail
}

// fakeStep is an isolate.Step that records its effects in a stepState. Its Prepare method has two separate side
// effects, so that a simulated crash can interrupt it halfway.
type fakeStep struct {
	*stepState
	name   string
	world  *world
	driver *isolatetest.Driver
	t      *testing.T
}

// steps makes the fixture's agents prepare a fake image, network and volume for each container.
func (r *rig) steps() *stepState {
	s := &stepState{held: map[string]map[isolate.ID]bool{}}
	r.wrap = func(w *world) isolate.Driver {
		var steps []isolate.Step
		for _, name := range []string{"image", "network", "volume"} {
			if s.held[name] == nil {
				s.held[name] = map[isolate.ID]bool{}
			}
			steps = append(steps, &fakeStep{stepState: s, name: name, world: w, driver: r.driver, t: r.t})
		}
		return isolate.WithSteps(w, steps...)
	}
	return s
}

func (s *fakeStep) Name() string { return s.name }

func (s *fakeStep) Prepare(ctx context.Context, spec *isolate.Spec) error {
	if !s.world.effect() {
		<-ctx.Done()
		return errCrashed
	}
	s.mu.Lock()
	s.held[s.name][spec.ID] = true
	s.mu.Unlock()
	if !s.world.effect() {
		<-ctx.Done()
		return errCrashed
	}
	return nil
}

func (s *fakeStep) Cleanup(_ context.Context, id isolate.ID) error {
	if !s.world.effect() {
		return errCrashed
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.Contains(s.driver.Running(), id) {
		s.t.Errorf("the %s of container %s was cleaned up while the container was still running", s.name, id)
	}
	if s.stuck.Load() > 0 && s.held[s.name][id] {
		s.stuck.Add(-1)
		return errors.New("device or resource busy")
	}
	delete(s.held[s.name], id)
	return nil
}

func (s *fakeStep) List() ([]isolate.ID, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.held[s.name])), nil
}

// empty fails the test if any step still holds something for a container.
func (s *stepState) empty(t *testing.T) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(s.held)) {
		if len(s.held[name]) > 0 {
			t.Errorf("resource %s is still held for containers %v, want it released",
				name, slices.Sorted(maps.Keys(s.held[name])))
		}
	}
}

// A cleanup that fails for a while eventually succeeds, even across an agent crash.
func TestFailedCleanupIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		s := r.steps()
		r.ready()
		defer func() { r.end() }()
		r.launch(frameworkInfo(), command("a"))
		r.group(frameworkInfo(), defaultExecutor("e"), command("b"), command("c"))
		s.stuck.Store(50)
		for _, id := range []string{"a", "b", "c"} {
			r.exit(id, isolate.Exit{})
			r.wantStates(id, starting, runs, finished) // the terminal update does not wait for the cleanup
		}
		time.Sleep(15 * time.Second)
		if s.stuck.Load() == 0 {
			t.Fatal("expected the container to be counted as stuck, but the count is 0")
		}
		r.kill()
		r.ready()
		time.Sleep(5 * time.Minute)
		r.settle()
		s.empty(t)
		if s.stuck.Load() != 0 || len(r.driver.Running()) != 0 {
			t.Errorf("got %d stuck containers and running containers %v, want none", s.stuck.Load(), r.driver.Running())
		}
	})
}

// If the cleanup of a terminated container fails, its port forwarding rules may still exist. The agent must then
// withhold those ports from offers and tell the leader why. It must still free the container's other resources.
func TestPortsAreWithheldUntilCleanupSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		s := r.steps()
		r.ready()
		defer func() { r.end() }()
		f := frameworkInfo()
		r.launch(f, needs(command("a"), "cpus:3;ports:[31000-31001]"))
		s.stuck.Store(8)
		r.exit("a", isolate.Exit{})
		r.wantStates("a", starting, runs, finished)
		const left = "cpus:4;mem:4096;disk:1000;ports:[31002-31010]"
		r.wantTotal(left)
		if why := r.withheld(); len(why) != 1 || !strings.Contains(why[0], "31000-31001") || !strings.Contains(why[0], "device or resource busy") {
			t.Errorf("resources are withheld for reasons %q, want one that names ports 31000-31001 and the cleanup "+
				"error", why)
		}
		r.kill()
		r.ready()
		r.settle()
		r.wantTotal(left)
		if why := r.withheld(); len(why) != 1 || !strings.Contains(why[0], "device or resource busy") {
			t.Errorf("after a restart, resources are withheld for reasons %q, want one reason with \"device or "+
				"resource busy\"", why)
		}
		r.launch(f, needs(command("b"), "cpus:4;ports:[31002-31002]"))
		r.wantStates("b", starting, runs)
		r.launch(f, needs(command("c"), "mem:32;ports:[31000-31000]"))
		r.wantStates("c", lost)
		r.exit("b", isolate.Exit{})
		time.Sleep(5 * time.Minute)
		r.settle()
		s.empty(t)
		r.wantTotal("cpus:4;mem:4096;disk:1000;ports:[31000-31010]")
		if why := r.withheld(); len(why) != 0 {
			t.Errorf("resources are still withheld after cleanup for reasons %q, want none", why)
		}
	})
}

// After a reboot, no container is started again, and everything that was prepared for the old containers is cleaned up.
func TestRebootCleansUpAllTaskKinds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		s := r.steps()
		r.ready()
		f := frameworkInfo()
		r.launch(f, command("a"))
		r.group(f, defaultExecutor("pod"), command("b"), command("c"))
		r.runOn(f, true, of(executorInfo("e"), command("d")))
		r.executor("e").subscribe(nil)
		r.settle()
		r.kill()
		r.driver = isolatetest.NewDriver(func(spec isolate.Spec) isolatetest.Behavior {
			t.Errorf("container %s was started again after the reboot, want no restart", spec.ID)
			return isolatetest.Behavior{}
		})
		r.cfg.bootID = func() (string, error) { return "boot-2", nil }
		r.cfg.Attributes, r.cfg.Resources = "rack:b", "cpus:2;mem:1024;disk:1000;ports:[31000-31001]"
		r.ready()
		defer r.end()
		time.Sleep(time.Minute)
		r.settle()
		for _, id := range []string{"a", "b", "c", "d"} {
			if got := r.last(id).GetState(); got != failed {
				t.Errorf("task %s has state %v, want TASK_FAILED", id, got)
			}
		}
		s.empty(t)
		if state := r.agent.State(); len(state.Tasks)+len(state.Executors) != 0 || !r.agent.inventory.Used().Empty() {
			t.Errorf("tasks %v, executors %v and resources %v remain after the reboot, want none",
				state.Tasks, state.Executors, r.agent.inventory.Used())
		}
	})
}

// Running tasks of every kind survive a restart with different settings.
func TestTasksOfEveryKindOutliveChangedSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		s := r.steps()
		r.ready()
		f := frameworkInfo()
		r.launch(f, command("a"))
		r.group(f, defaultExecutor("pod"), command("b"))
		r.kill()
		r.cfg.Attributes, r.cfg.Resources = "rack:b", "cpus:0.1;mem:64;disk:10"
		r.ready()
		defer r.end()
		r.wantStates("a", starting, runs)
		r.wantStates("b", starting, runs)
		if a := r.agent.State().Agent.GetAttributes(); len(a) != 1 || a[0].GetText().GetValue() != "b" {
			t.Errorf("agent attributes = %v, want one with the value \"b\"", a)
		}
		r.launch(f, command("late")) // the running tasks already exceed the new resources
		r.wantStates("late", lost)
		for _, id := range []string{"a", "b"} {
			r.exit(id, isolate.Exit{})
			r.wantStates(id, starting, runs, finished)
		}
		s.empty(t)
		r.launch(f, needs(command("next"), "cpus:0.1;mem:32"))
		r.wantStates("next", starting, runs)
	})
}

// Tasks of every kind that terminate while the disk is full are reported once it has space again.
func TestFullDiskLosesNoTerminalUpdate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		s := r.steps()
		r.ready()
		defer func() { r.end() }()
		r.launch(frameworkInfo(), command("a"))
		r.group(frameworkInfo(), defaultExecutor("pod"), command("b"), command("c"))
		r.world.fillDisk(syscall.ENOSPC)
		for _, id := range []string{"a", "b", "c"} {
			r.exit(id, isolate.Exit{Code: 2})
		}
		time.Sleep(time.Minute)
		r.settle()
		for _, id := range []string{"a", "b", "c"} {
			r.wantStates(id, starting, runs)
		}
		r.kill() // the exits also survive a crash of the agent
		r.ready()
		time.Sleep(time.Minute)
		r.settle()
		for _, id := range []string{"a", "b", "c"} {
			if got := r.last(id).GetState(); !got.Terminal() {
				t.Errorf("task %s has state %v, want a terminal state", id, got)
			}
		}
		s.empty(t)
	})
}
