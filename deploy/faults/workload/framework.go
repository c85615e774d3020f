package workload

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/deploy/faults/history"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// Framework launches tasks through any node until Finish is called, and then waits for all of them to terminate.
type Framework struct {
	Name      string
	MarkerDir string // host directory in which tasks record their runs
	Log       *history.Log
	Seed      uint64
	Open      int              // maximum number of concurrent tasks [8]
	Nodes     []*client.Client // nodes to connect to, in order of preference

	mu        sync.Mutex // guards the fields below; Handle and Finish run on different goroutines
	random    *rand.Rand
	launched  int
	open      map[string]*work
	finishing bool
	session   *client.Session
	master    string // leader that sent the latest offers
}

// work is a task that has not terminated.
type work struct {
	agent       *mesos.AgentID
	unconfirmed bool      // the ACCEPT call may have failed, and no status update has arrived yet
	longRunning bool      // the task runs until it is killed
	lost        bool      // the task's machine was destroyed; reconcile until it is terminal
	until       time.Time // when to kill the task
	lastRequest time.Time // when the last KILL or RECONCILE was sent for the task
}

// CallTimeout is the maximum duration of a call.
const CallTimeout = callTimeout

const (
	callTimeout   = 15 * time.Second // must exceed the time that a node waits for a leader
	retryInterval = 5 * time.Second  // retry interval for kills and reconciliation
	wait          = 0.5              // refuse_seconds for declined offers
)

// Run runs the framework until ctx is done.
func (f *Framework) Run(ctx context.Context) error {
	f.random = rand.New(rand.NewPCG(f.Seed, 2))
	f.open = map[string]*work{}
	if f.Open == 0 {
		f.Open = 8
	}
	err := client.Run(ctx, client.Framework{
		Info: &mesos.FrameworkInfo{
			User: new("root"), Name: &f.Name, FailoverTimeout: proto.Float64(3600), Roles: []string{f.Name},
			Capabilities: []*mesos.FrameworkInfo_Capability{
				{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE.Enum()}, {Type: mesos.FrameworkInfo_Capability_PARTITION_AWARE.Enum()},
				{Type: mesos.FrameworkInfo_Capability_TASK_KILLING_STATE.Enum()},
			},
		},
		Handle: f.handle, Patience: time.Hour,
	}, f.Nodes...)
	if ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("%s: %w", f.Name, err)
}

func (f *Framework) handle(ctx context.Context, s *client.Session, e *scheduler.Event) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	switch e.GetType() {
	case scheduler.Event_SUBSCRIBED:
		f.mu.Lock()
		f.session = s
		f.mu.Unlock()
		f.Log.Add(history.Record{Subscribed: &history.Subscribed{Framework: f.Name, Node: s.ID()}})
	case scheduler.Event_UPDATE:
		f.update(e.GetUpdate().GetStatus())
	case scheduler.Event_OFFERS:
		f.noteMaster(e.GetOffers().GetOffers())
		for _, o := range e.GetOffers().GetOffers() {
			f.offer(ctx, s, o)
		}
	}
	return nil // failed calls are recorded, and a lost session is detected on the stream
}

// noteMaster records the first offer from each leader. It identifies the leader by the prefix of the offer ID.
func (f *Framework) noteMaster(offers []*mesos.Offer) {
	for _, o := range offers {
		id := o.GetId().GetValue()
		master := id[:max(0, strings.LastIndex(id, "-"))]
		f.mu.Lock()
		first := master != f.master
		f.master = master
		f.mu.Unlock()
		if first {
			f.Log.Add(history.Record{Offered: &history.Offered{Framework: f.Name, Master: master}})
		}
	}
}

func (f *Framework) update(s *mesos.TaskStatus) {
	id := s.GetTaskId().GetValue()
	status := &history.Status{
		Task: id, State: s.GetState().String(), Agent: len(s.GetUuid()) > 0 && s.GetSource() != mesos.TaskStatus_SOURCE_MASTER,
		UUID: fmt.Sprintf("%x", s.GetUuid()), Message: s.GetMessage(), End: s.GetState().Terminal(),
	}
	if s.Reason != nil {
		status.Reason = s.GetReason().String()
	}
	f.Log.Add(history.Record{Status: status})
	f.mu.Lock()
	defer f.mu.Unlock()
	if w := f.open[id]; w != nil { // an unreachable task may never have run, so the next leader may not know it
		w.unconfirmed = s.GetState() == mesos.TaskState_TASK_UNREACHABLE
	}
	if s.GetState().Terminal() || s.GetState() == mesos.TaskState_TASK_UNKNOWN { // a restored cluster reports TASK_UNKNOWN for tasks newer than its snapshot
		delete(f.open, id)
	}
}

// ReconcileAll makes the framework reconcile all its tasks. Call it after all machines were destroyed, because no agent
// is left that could report on those tasks.
func (f *Framework) ReconcileAll() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, w := range f.open {
		w.lost = true
	}
}

// offer accepts or declines an offer.
func (f *Framework) offer(ctx context.Context, s *client.Session, o *mesos.Offer) {
	tasks := f.choose(o)
	if len(tasks) == 0 {
		_ = s.Decline(ctx, wait, o.GetId()) // on failure, the offer is eventually rescinded
		return
	}
	var infos []*mesos.TaskInfo
	for _, t := range tasks {
		infos = append(infos, t.info)
	}
	call := f.Log.Now()
	err := s.Accept(ctx, wait, []*mesos.OfferID{o.GetId()}, client.Launch(infos...))
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, t := range tasks {
		l := &history.Launch{Task: t.info.GetTaskId().GetValue(), Host: o.GetHostname(), Want: t.want, Accepted: err == nil, Call: int64(call)}
		if err != nil {
			l.Err = err.Error()
			if w := f.open[l.Task]; w != nil {
				w.unconfirmed, w.lastRequest = true, time.Now()
			}
		}
		f.Log.Add(history.Record{Launch: l})
	}
}

// plan is a task to launch and its expected terminal state.
type plan struct {
	info *mesos.TaskInfo
	want string
}

// choose generates random tasks to launch on an offer.
func (f *Framework) choose(o *mesos.Offer) (tasks []plan) {
	f.mu.Lock()
	defer f.mu.Unlock()
	fit := 0
	for _, r := range o.GetResources() {
		if r.GetName() == "cpus" {
			fit = int(r.GetScalar().GetValue() / cpus)
		}
	}
	if f.finishing {
		fit = 0
	}
	for range min(fit, f.Open-len(f.open), 1+f.random.IntN(2)) {
		f.launched++
		id := fmt.Sprintf("%s-%d", f.Name, f.launched)
		lasts, seconds, code := f.random.IntN(3) == 0, f.random.IntN(8), f.random.IntN(3)/2*3
		do, want := fmt.Sprintf("sleep %d; exit %d", seconds, code), "TASK_FINISHED"
		switch {
		case lasts:
			do, want = "exec sleep 100000", ""
		case code != 0:
			want = "TASK_FAILED"
		}
		f.open[id] = &work{agent: o.GetAgentId(), longRunning: lasts, until: time.Now().Add(time.Duration(5+f.random.IntN(60)) * time.Second)}
		tasks = append(tasks, plan{task(o, id, "echo ran >> /side/"+id+"; "+do, f.MarkerDir), want})
	}
	return tasks
}

const cpus = 0.1 // CPUs per task

func task(o *mesos.Offer, id, command, side string) *mesos.TaskInfo {
	scalar := func(name string, v float64) *mesos.Resource {
		return &mesos.Resource{Name: &name, Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: &v}, AllocationInfo: o.GetAllocationInfo()}
	}
	return &mesos.TaskInfo{
		Name: &id, TaskId: &mesos.TaskID{Value: &id}, AgentId: o.GetAgentId(),
		Resources: []*mesos.Resource{scalar("cpus", cpus), scalar("mem", 32)},
		Command:   &mesos.CommandInfo{Value: &command},
		Container: &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), Volumes: []*mesos.Volume{{
			ContainerPath: new("/side"), Mode: mesos.Volume_RW.Enum(),
			Source: &mesos.Volume_Source{Type: mesos.Volume_Source_HOST_PATH.Enum(), HostPath: &mesos.Volume_Source_HostPath{Path: &side}},
		}}},
	}
}

// Maintain kills long-running tasks when their time is up or the framework is finishing. It also reconciles tasks whose
// launch has an unknown outcome. Call it periodically.
func (f *Framework) Maintain(ctx context.Context) {
	s, kill, unsure := f.due(time.Now())
	if s == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	for id, agent := range kill {
		f.Log.Add(history.Record{Kill: &history.Kill{Task: id}})
		_ = s.Kill(ctx, &mesos.TaskID{Value: &id}, agent) // retried until the task terminates
	}
	if len(unsure) > 0 {
		_ = s.Reconcile(ctx, unsure...) // reconciliation is retried too
	}
}

func (f *Framework) due(now time.Time) (s *client.Session, kill map[string]*mesos.AgentID, unsure []*scheduler.Call_Reconcile_Task) {
	f.mu.Lock()
	defer f.mu.Unlock()
	kill = map[string]*mesos.AgentID{}
	for id, w := range f.open {
		if now.Sub(w.lastRequest) < retryInterval {
			continue
		}
		switch {
		case w.unconfirmed || w.lost:
			w.lastRequest = now
			unsure = append(unsure, &scheduler.Call_Reconcile_Task{TaskId: &mesos.TaskID{Value: &id}, AgentId: w.agent})
		case w.longRunning && (f.finishing || now.After(w.until)):
			w.lastRequest = now
			kill[id] = w.agent
		}
	}
	return f.session, kill, unsure
}

// Finish makes the framework stop launching tasks and kill the existing ones. It returns the tasks that have not
// terminated yet.
func (f *Framework) Finish() (left []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.finishing = true
	return slices.Sorted(maps.Keys(f.open))
}
