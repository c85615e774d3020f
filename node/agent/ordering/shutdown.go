package ordering

import (
	"context"
	"strings"
	"sync"
	"syscall"
	"time"

	"muster/isolate"
	"muster/isolate/network/ports"
	"muster/node/agent/checkpoint"
	"muster/node/agent/spec"
	"muster/node/agent/traffic"
	"muster/offers/mesos"
)

const (
	// drainTimeout limits the wait for a task's requests. It is short, because replication streams never finish.
	drainTimeout       = 10 * time.Second
	socketPollInterval = 100 * time.Millisecond
)

// Shutdown stops containers while no agent runs. It writes nothing to the journal, so that the next agent restarts
// their tasks as after a power failure.
type Shutdown struct {
	Driver  isolate.Driver
	Journal *checkpoint.State
	// Grace is the grace period of containers that have none of their own. No container is killed earlier than this after
	// the call of Stop.
	Grace time.Duration

	sockets func(traffic.Target, ports.States) ([]ports.Socket, error) // replaced in tests
}

// container is the plan for stopping one container.
type container struct {
	id            isolate.ID
	after         []*container // its nested containers and its dependents
	grace         *time.Duration
	shutdownDelay time.Duration
	signalAll     bool            // all of its processes get SIGTERM
	target        *traffic.Target // nil unless it is a task's own container
	stopped       chan struct{}
}

// Stop lets each container finish its requests, sends it SIGTERM, and kills it after its grace period. A container's
// turn comes when its nested containers and its dependents have stopped. If ctx is canceled, all remaining containers
// get SIGTERM immediately, and at most Grace.
func (s Shutdown) Stop(ctx context.Context, ids []isolate.ID) {
	if s.sockets == nil {
		s.sockets = traffic.Target.Sockets
	}
	earliestKill := time.Now().Add(s.Grace)
	limited, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	var all sync.WaitGroup
	for _, c := range s.plan(ids) {
		all.Go(func() {
			defer close(c.stopped)
			for _, other := range c.after {
				select {
				case <-other.stopped:
				case <-ctx.Done():
				}
			}
			s.awaitRequests(ctx, c)
			s.terminate(limited, c, earliestKill)
		})
	}
	defer context.AfterFunc(ctx, func() { time.AfterFunc(s.Grace, cancel) })()
	all.Wait()
}

func (s Shutdown) plan(ids []isolate.ID) map[isolate.ID]*container {
	containers := make(map[isolate.ID]*container, len(ids))
	for _, id := range ids {
		containers[id] = &container{id: id, stopped: make(chan struct{})}
	}
	for id, c := range containers {
		if parent := containers[id[:max(strings.LastIndexByte(string(id), '.'), 0)]]; parent != nil {
			parent.after = append(parent.after, c)
		}
	}
	for _, e := range s.Journal.Executors {
		if c := containers[isolate.ID(e.Launch.GetContainerId())]; c != nil {
			c.allow(e.Launch.GetInfo().GetShutdownGracePeriod())
		}
	}
	var tasks []Task
	byService := map[string][]*container{}
	for _, saved := range s.Journal.Tasks {
		c := containers[isolate.ID(saved.Launch.GetContainerId())]
		framework := s.Journal.Frameworks[saved.Launch.Key().Framework]
		if c == nil || framework == nil || saved.State().Terminal() {
			continue
		}
		s.applyTask(c, saved.Launch)
		if t := (Task{framework.Info, saved.Launch.GetTask()}); saved.Launch.ExecutorId == nil {
			tasks, byService[t.service()] = append(tasks, t), append(byService[t.service()], c)
		}
	}
	for service, dependencies := range newGraph(tasks) {
		for _, dependency := range dependencies {
			for _, c := range byService[dependency] {
				c.after = append(c.after, byService[service]...)
			}
		}
	}
	return containers
}

// allow raises the container's grace period. That of a custom executor covers all of its tasks.
func (c *container) allow(grace *mesos.DurationInfo) {
	if d := time.Duration(grace.GetNanoseconds()); grace != nil && (c.grace == nil || *c.grace < d) {
		c.grace = &d
	}
}

// applyTask adds the settings of a task to the plan of the container that it runs in.
func (s Shutdown) applyTask(c *container, l *checkpoint.Launch) {
	info := l.GetTask()
	c.allow(info.GetKillPolicy().GetGracePeriod())
	ownNetwork := isolate.NeedsNetworkNamespace(info.GetContainer())
	key := checkpoint.ExecutorKey{Framework: l.Key().Framework, Executor: l.GetExecutorId().GetValue()}
	if e := s.Journal.Executors[key]; e != nil {
		if e.Launch.GetContainerId() == l.GetContainerId() {
			return // a custom executor stops its tasks itself
		}
		ownNetwork = ownNetwork || isolate.NeedsNetworkNamespace(e.Launch.GetInfo().GetContainer())
	}
	c.signalAll = !spec.SignalMainOnly(s.Journal.Frameworks[key.Framework].Info, info)
	c.shutdownDelay = time.Duration(info.GetKillPolicy().GetShutdownDelay().GetNanoseconds())
	status, err := s.Driver.Status(c.id)
	if err != nil || status.PID == 0 {
		return // it has no sockets to wait for
	}
	if c.target = (&traffic.Target{}); ownNetwork {
		c.target.PID = status.PID
	}
	c.target.Declare(info.GetDiscovery(), status.Networks)
}

// awaitRequests waits for a task's shutdown delay, and then until it has finished its requests.
func (s Shutdown) awaitRequests(ctx context.Context, c *container) {
	if c.target == nil || s.awaitExit(ctx, c, c.shutdownDelay) {
		return
	}
	drain, began := traffic.Drain{UDP: c.target.UDP, OutOfRotation: c.shutdownDelay > 0}, time.Now()
	for ctx.Err() == nil && time.Since(began) < drainTimeout {
		sockets, err := s.sockets(*c.target, ports.AnyState) // fails if the task has exited
		if err != nil || drain.Done(time.Since(began), sockets, true) || s.awaitExit(ctx, c, socketPollInterval) {
			return
		}
	}
}

// terminate sends SIGTERM, and SIGKILL after the grace period. The caller destroys a container that cannot be
// signalled, and reports if that fails too.
func (s Shutdown) terminate(ctx context.Context, c *container, earliestKill time.Time) {
	grace := s.Grace
	if c.grace != nil {
		grace = max(*c.grace, time.Until(earliestKill))
	}
	if s.Driver.Signal(c.id, int(syscall.SIGTERM), c.signalAll) == nil && !s.awaitExit(ctx, c, grace) {
		_ = s.Driver.Signal(c.id, int(syscall.SIGKILL), true)
	}
}

// awaitExit reports whether a container exits within the timeout.
func (s Shutdown) awaitExit(ctx context.Context, c *container, timeout time.Duration) bool {
	if timeout <= 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, err := s.Driver.Wait(ctx, c.id)
	return err == nil
}
