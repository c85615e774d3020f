package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// framework is a scheduler that records when it receives each event.
type framework struct {
	session *client.Session
	client  *client.Client
	cancel  context.CancelFunc
	ended   chan struct{} // closed when the stream has closed

	mu         sync.Mutex
	changed    chan struct{} // closed at the next event
	subscribed int
	offers     map[string]offered
	tasks      map[string]taskStatus // latest status of each task
	err        error                 // why the stream closed
}

type offered struct {
	*mesos.Offer
	at time.Time
}

type taskStatus struct {
	*mesos.TaskStatus
	at time.Time
}

const frameworkTimeout = time.Minute

// subscribe connects a new framework with the given extra capabilities. The caller must close it.
func subscribe(ctx context.Context, address string, can ...mesos.FrameworkInfo_Capability_Type) (*framework, error) {
	c, err := client.New(client.Config{Address: address})
	if err != nil {
		return nil, err
	}
	return subscribeBy(ctx, c, can...)
}

// subscribeBy is like subscribe with an existing client, which the framework then owns.
func subscribeBy(ctx context.Context, c *client.Client, can ...mesos.FrameworkInfo_Capability_Type) (*framework, error) {
	ctx, cancel := context.WithCancel(ctx)
	info := &mesos.FrameworkInfo{User: new("root"), Name: new("bench"), FailoverTimeout: proto.Float64(600), Roles: []string{"*"}}
	for _, capability := range append(can, mesos.FrameworkInfo_Capability_MULTI_ROLE, mesos.FrameworkInfo_Capability_PARTITION_AWARE) {
		info.Capabilities = append(info.Capabilities, &mesos.FrameworkInfo_Capability{Type: capability.Enum()})
	}
	session, err := c.Subscribe(ctx, &scheduler.Call_Subscribe{FrameworkInfo: info})
	if err != nil {
		cancel()
		c.Close()
		return nil, fmt.Errorf("subscribe: %w", err)
	}
	f := &framework{session: session, client: c, cancel: cancel, ended: make(chan struct{}),
		changed: make(chan struct{}), offers: map[string]offered{}, tasks: map[string]taskStatus{}}
	go f.listen(ctx)
	if err := f.await(ctx, "SUBSCRIBED", func() bool { return f.subscribed > 0 }); err != nil {
		return nil, errors.Join(err, f.close())
	}
	return f, nil
}

func (f *framework) listen(ctx context.Context) {
	defer close(f.ended)
	for {
		e, err := f.session.Next()
		now := time.Now()
		f.mu.Lock()
		if err != nil {
			f.err = err
		} else {
			f.note(e, now)
		}
		close(f.changed)
		f.changed = make(chan struct{})
		f.mu.Unlock()
		if err != nil {
			return
		}
		if s := e.GetUpdate().GetStatus(); len(s.GetUuid()) > 0 {
			_ = f.session.Acknowledge(ctx, s) // unacknowledged updates are resent
		}
	}
}

func (f *framework) note(e *scheduler.Event, now time.Time) {
	switch e.GetType() {
	case scheduler.Event_SUBSCRIBED:
		f.subscribed++
	case scheduler.Event_OFFERS:
		for _, o := range e.GetOffers().GetOffers() {
			f.offers[o.GetId().GetValue()] = offered{o, now}
		}
	case scheduler.Event_RESCIND:
		delete(f.offers, e.GetRescind().GetOfferId().GetValue())
	case scheduler.Event_UPDATE:
		s := e.GetUpdate().GetStatus()
		f.tasks[s.GetTaskId().GetValue()] = taskStatus{s, now}
	}
}

// await waits until ok returns true. It calls ok with the lock held after every event.
func (f *framework) await(ctx context.Context, what string, ok func() bool) error {
	timer := time.NewTimer(frameworkTimeout)
	defer timer.Stop()
	for {
		f.mu.Lock()
		done, err, changed := ok(), f.err, f.changed
		f.mu.Unlock()
		switch {
		case done:
			return nil
		case err != nil:
			return fmt.Errorf("wait for %s: the stream closed: %w", what, err)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-timer.C:
			return fmt.Errorf("timed out after %v waiting for %s", frameworkTimeout, what)
		}
	}
}

// take waits until the offers from one agent add up to the given number of revocable or non-revocable CPUs, and claims
// those offers. If host is not empty, it selects the agent. Several offers may be needed, because the resources of
// finished tasks come back in small offers.
func (f *framework) take(ctx context.Context, host string, cpus float64, revocable bool) ([]*mesos.Offer, error) {
	var found []*mesos.Offer
	err := f.await(ctx, fmt.Sprintf("offers of %v cpus", cpus), func() bool {
		byAgent := map[string][]*mesos.Offer{}
		sums := map[string]float64{}
		for _, o := range f.offers {
			if host == "" || o.GetHostname() == host {
				agent := o.GetAgentId().GetValue()
				byAgent[agent] = append(byAgent[agent], o.Offer)
				sums[agent] += cpusOf(o.Offer, revocable)
			}
		}
		for agent, sum := range sums {
			if sum >= cpus-1e-6 {
				found = byAgent[agent]
				break
			}
		}
		for _, o := range found {
			delete(f.offers, o.GetId().GetValue())
		}
		return found != nil
	})
	return found, err
}

func cpusOf(o *mesos.Offer, revocable bool) float64 {
	sum := 0.0
	for _, r := range o.GetResources() {
		if r.GetName() == "cpus" && (r.GetRevocable() != nil) == revocable {
			sum += r.GetScalar().GetValue()
		}
	}
	return sum
}

// tasks describes n identical tasks to launch in one call.
type tasks struct {
	prefix    string // prefix of the task IDs
	n         int
	argv      []string
	host      string  // agent to run on [any]
	cpus      float64 // CPUs per task [0.1]
	revocable bool    // use revocable resources
}

// launch starts tasks and returns their IDs and the launch time.
func (f *framework) launch(ctx context.Context, t tasks) ([]string, time.Time, error) {
	cpus := cmp.Or(t.cpus, 0.1)
	offers, err := f.take(ctx, t.host, float64(t.n)*cpus, t.revocable)
	if err != nil {
		return nil, time.Time{}, err
	}
	o := offers[0]
	var taken []*mesos.OfferID
	for _, o := range offers {
		taken = append(taken, o.GetId())
	}
	scalar := func(name string, v float64) *mesos.Resource {
		return &mesos.Resource{Name: &name, Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: &v}, AllocationInfo: o.GetAllocationInfo()}
	}
	share := scalar("cpus", cpus)
	if t.revocable {
		share.Revocable = &mesos.Resource_RevocableInfo{}
	}
	var ids []string
	var infos []*mesos.TaskInfo
	for i := range t.n {
		id := fmt.Sprintf("%s-%d", t.prefix, i)
		ids = append(ids, id)
		infos = append(infos, &mesos.TaskInfo{
			Name: &id, TaskId: &mesos.TaskID{Value: &id}, AgentId: o.GetAgentId(),
			Resources: []*mesos.Resource{share, scalar("mem", 32)},
			Command:   &mesos.CommandInfo{Shell: new(false), Value: &t.argv[0], Arguments: t.argv},
		})
	}
	begin := time.Now()
	if err := f.session.Accept(ctx, 0, taken, client.Launch(infos...)); err != nil {
		return nil, begin, fmt.Errorf("accept: %w", err)
	}
	return ids, begin, nil
}

// reach waits until all tasks have reached the given state, and returns the time at which the last task reached it. It
// fails if a task terminates in a different state.
func (f *framework) reach(ctx context.Context, state mesos.TaskState, ids ...string) (time.Time, error) {
	var last time.Time
	var wrong error
	open := ids // check tasks in order, to avoid rescanning all of them after each event
	err := f.await(ctx, fmt.Sprintf("%d tasks in %v", len(ids), state), func() bool {
		for ; len(open) > 0; open = open[1:] {
			s, ok := f.tasks[open[0]]
			if !ok || s.GetState() != state {
				if ok && s.GetState().Terminal() {
					wrong = fmt.Errorf("%s is %v: %s", open[0], s.GetState(), s.GetMessage())
				}
				return wrong != nil
			}
			if s.at.After(last) {
				last = s.at
			}
		}
		return true
	})
	return last, errors.Join(wrong, err)
}

// reconcile reconciles the tasks and waits until all are reported in state.
func (f *framework) reconcile(ctx context.Context, state mesos.TaskState, ids ...string) error {
	f.mu.Lock()
	clear(f.tasks)
	f.mu.Unlock()
	var tasks []*scheduler.Call_Reconcile_Task
	for _, id := range ids {
		tasks = append(tasks, &scheduler.Call_Reconcile_Task{TaskId: &mesos.TaskID{Value: &id}})
	}
	if err := f.session.Reconcile(ctx, tasks...); err != nil {
		return fmt.Errorf("reconcile: %w", err)
	}
	_, err := f.reach(ctx, state, ids...)
	return err
}

// kill kills tasks and waits for them to terminate.
func (f *framework) kill(ctx context.Context, ids ...string) error {
	for _, id := range ids {
		if err := f.session.Kill(ctx, &mesos.TaskID{Value: &id}, nil); err != nil {
			return fmt.Errorf("kill %s: %w", id, err)
		}
	}
	_, err := f.reach(ctx, mesos.TaskState_TASK_KILLED, ids...)
	return err
}

// checkStreamIntact returns an error if the stream has closed or was reopened.
func (f *framework) checkStreamIntact() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err != nil {
		return fmt.Errorf("the stream broke: %w", f.err)
	}
	if f.subscribed != 1 {
		return fmt.Errorf("received SUBSCRIBED %d times", f.subscribed)
	}
	return nil
}

// close tears down the framework and its tasks.
func (f *framework) close() error {
	ctx, cancel := context.WithTimeout(context.Background(), frameworkTimeout)
	defer cancel()
	err := f.session.Teardown(ctx)
	f.abandon()
	return err
}

// abandon closes the connection without a teardown.
func (f *framework) abandon() {
	f.cancel()
	_ = f.session.Close() // the session may be closed already
	<-f.ended
	f.client.Close()
}
