package agent

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/node/agent/supervise"
	"muster/offers/mesos"
	agentv1 "muster/offers/mesos/agent"
)

// blockingDriver is a Driver whose image downloads and destroys block until the respective channel is closed.
type blockingDriver struct {
	isolate.Driver
	images, removals chan struct{}
}

func (s blockingDriver) Start(ctx context.Context, spec isolate.Spec) (isolate.Status, error) {
	if supervise.HasImage(spec.Container) {
		select {
		case <-s.images:
		case <-ctx.Done():
			return isolate.Status{}, context.Cause(ctx)
		}
	}
	return s.Driver.Start(ctx, spec)
}

func (s blockingDriver) Destroy(ctx context.Context, id isolate.ID) error {
	select {
	case <-s.removals:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	return s.Driver.Destroy(ctx, id)
}

func pulling(id string) *mesos.TaskInfo {
	t := command(id)
	t.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_DOCKER.Enum(),
		Docker: &mesos.ContainerInfo_DockerInfo{Image: new("far/away")}}
	return t
}

func TestSlowDownloadsDoNotDelayOtherTasks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.cfg.Concurrency = 1
		images := make(chan struct{})
		r.wrap = func(w *world) isolate.Driver { return blockingDriver{w, images, nil} }
		r.ready()
		defer func() { r.end() }()
		r.launch(frameworkInfo(), pulling("p1"), pulling("p2"), pulling("p3"), command("t1"))
		r.wantStates("t1", starting, runs)
		r.kill()
		r.ready()
		r.exit("t1", isolate.Exit{})
		r.wantStates("t1", starting, runs, finished)
		r.wantStates("p1", starting)
		close(images)
		r.settle()
		r.wantStates("p1", starting, runs)
	})
}

// One framework's image downloads must not delay other frameworks, no matter how many downloads there are or how slow
// they are.
func TestDownloadsDoNotDelayOtherFrameworks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.cfg.Concurrency = 1
		r.wrap = func(w *world) isolate.Driver { return blockingDriver{w, make(chan struct{}), nil} }
		r.ready()
		defer r.end()
		for i := range 20 {
			r.launch(frameworkInfo(), pulling(fmt.Sprint("p", i)))
		}
		other, small := frameworkInfo(), command("t")
		other.Id = &mesos.FrameworkID{Value: new("g")}
		small.Command.Uris = []*mesos.CommandInfo_URI{{Value: new("http://near/small")}}
		r.launch(other, small)
		r.wantStates("t", starting, runs)
	})
}

// slowDriver is a Driver that takes a second to start or destroy a container.
type slowDriver struct{ isolate.Driver }

func (d slowDriver) Start(ctx context.Context, s isolate.Spec) (isolate.Status, error) {
	time.Sleep(time.Second)
	return d.Driver.Start(ctx, s)
}

func (d slowDriver) Destroy(ctx context.Context, id isolate.ID) error {
	time.Sleep(time.Second)
	return d.Driver.Destroy(ctx, id)
}

func TestBurstDoesNotDelayOtherFrameworks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.cfg.Concurrency, r.cfg.Resources = 2, "cpus:100;mem:10000;disk:0"
		r.wrap = func(w *world) isolate.Driver { return slowDriver{w} }
		r.ready()
		defer r.end()
		burst := make([]*mesos.TaskInfo, 60)
		for i := range burst {
			burst[i] = command(fmt.Sprint("b", i))
		}
		quiet := frameworkInfo()
		quiet.Id = &mesos.FrameworkID{Value: new("quiet")}
		r.launch(frameworkInfo(), burst...)
		r.launch(quiet, command("q"))
		time.Sleep(2 * time.Second) // one second until a slot is free, and one for the start
		r.settle()
		r.wantStates("q", starting, runs)
		r.wantStates("b59", starting)
		time.Sleep(time.Minute)
		r.settle()
		r.wantStates("b59", starting, runs)

		for _, task := range burst {
			r.killTask(task.GetTaskId().GetValue(), nil)
		}
		of := r.container("q")
		r.exit("q", isolate.Exit{})
		time.Sleep(2 * time.Second)
		r.settle()
		if !r.driver.Destroyed(of) {
			t.Error("destroying a container was blocked by another framework's containers")
		}
	})
}

func TestKillsDoNotWaitForRemovals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.cfg.Concurrency = 1
		r.wrap = func(w *world) isolate.Driver { return blockingDriver{w, nil, make(chan struct{})} }
		r.ready()
		defer r.end()
		r.launch(frameworkInfo(), command("t1"), command("t2"))
		r.exit("t1", isolate.Exit{})
		r.killTask("t2", nil)
		time.Sleep(time.Second)
		r.settle()
		r.wantStates("t2", starting, runs, wasKilled)
	})
}

// stuckDriver is a Driver with one container that is stuck in the kernel. Each attempt to destroy it is slow and fails.
type stuckDriver struct {
	isolate.Driver
	id *isolate.ID
}

func (s stuckDriver) Destroy(ctx context.Context, id isolate.ID) error {
	if id != *s.id {
		return s.Driver.Destroy(ctx, id)
	}
	select {
	case <-ctx.Done():
	case <-time.After(time.Hour):
	}
	return errFlaky
}

func TestStuckDestroyDoesNotDelayOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.cfg.Concurrency = 1
		var hangs isolate.ID
		r.wrap = func(w *world) isolate.Driver { return stuckDriver{w, &hangs} }
		r.ready()
		defer r.end()
		r.launch(frameworkInfo(), command("t1"), command("t2"))
		hangs = r.container("t1")
		other := r.container("t2")
		r.exit("t1", isolate.Exit{})
		time.Sleep(90 * time.Minute) // sleep until the middle of the second attempt
		r.exit("t2", isolate.Exit{})
		if !r.driver.Destroyed(other) {
			t.Error("destroying a container was blocked by another container")
		}
	})
}

func TestKillDoesNotWaitForASlotToStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hold := make(chan struct{})
		r := newRig(t, func(isolate.Spec) isolatetest.Behavior { return isolatetest.Behavior{Hold: hold} })
		r.cfg.Concurrency = 1
		r.ready()
		defer r.end()
		defer close(hold)
		r.launch(frameworkInfo(), command("t1"), command("t2"))
		r.killTask("t2", nil)
		r.wantStates("t1", starting)
		r.wantStates("t2", starting, wasKilled)
	})
}

// A task can suspend any process that enters its container, and thereby make the start of a nested container hang. That
// must not delay starting or killing other tasks.
func TestHangingStartsDoNotBlockOtherTasks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hold := make(chan struct{})
		r := ready(t, func(s isolate.Spec) isolatetest.Behavior {
			if s.Parent != "" {
				return isolatetest.Behavior{Hold: hold}
			}
			return isolatetest.Behavior{}
		})
		defer r.end()
		defer close(hold)
		for i := range 100 {
			launch := r.agent.LaunchContainer
			if i%2 > 0 {
				launch = r.agent.LaunchSession
			}
			call := &agentv1.Call_LaunchContainer{ContainerId: r.nestedID("t", fmt.Sprint(i)), Command: &mesos.CommandInfo{Value: new("true")}}
			go func() { _, _ = launch(context.Background(), call) }()
		}
		r.settle()
		r.launch(frameworkInfo(), command("t1"))
		r.killTask("t1", nil)
		r.wantStates("t1", starting, runs, wasKilled)
		for range r.agent.cfg.Concurrency {
			r.agent.loop.Post(func() {
				r.agent.supervisor.Start("f", isolate.Spec{}, func(*isolate.Spec) error { <-hold; return errFlaky }, func(isolate.Status, bool, error) {})
			})
		}
		r.launch(frameworkInfo(), command("t2"))
		r.wantStates("t2", starting)
		time.Sleep(6 * time.Second)
		r.settle()
		r.wantStates("t2", starting, runs)
	})
}
