package simulation

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/resource"
)

// A process is a task or a task group on a node. The tasks of a group start and stop together.
//
// The environment variable DOES selects its behavior:
//
//	(unset)     runs until it is killed
//	unhealthy   runs, but fails its health checks
//	linger      runs, and needs 40 seconds to stop
//	succeed:5s  exits with status 0 after that time
//	succeed:<5s likewise after a random time, from a quarter of that
//	fail:5s     exits with status 1 after that time
type process struct {
	*attempt
	node      *node
	framework *mesos.FrameworkInfo
	executor  *mesos.ExecutorInfo // nil for a command task
	tasks     []*task
	ports     resource.Set
	resources resource.Set

	state   mesos.TaskState
	reason  *mesos.TaskStatus_Reason
	started bool  // the process has reached TASK_RUNNING
	healthy *bool // nil before the first check
	checked bool  // its readiness check or general check has a result

	generation int              // incremented when the process stops, which cancels its scheduled phases
	withheld   *mesos.TaskState // how the process has exited, while it waits for a restart
	restarts   int
	unreported bool // the node has not reported the latest restart or check result
}

type task struct {
	process *process
	info    *mesos.TaskInfo
	updates []*mesos.TaskStatus // unacknowledged, oldest first
}

const (
	startTime  = 300 * time.Millisecond
	checkTime  = time.Second // time from TASK_RUNNING to the first check result
	stopTime   = 300 * time.Millisecond
	lingerTime = 40 * time.Second
)

// injectFailure reports whether a "fail-next" step has requested a failure in the given phase, and clears the request.
func (w *world) injectFailure(phase string) bool {
	if w.failNext != phase {
		return false
	}
	w.failNext = ""
	return true
}

func (n *node) launch(m *protocol.RunTask) {
	first := m.GetTasks()[0]
	p := &process{
		attempt: n.w.attempts[first.GetTaskId().GetValue()], node: n, framework: m.GetFramework(),
		executor: m.GetExecutor(), state: mesos.TaskState_TASK_STAGING,
	}
	if p.executor == nil {
		p.executor = first.GetExecutor()
	}
	if p.process != nil {
		n.w.fail("duplicate-task", "task %s is launched twice", p.id)
	}
	p.process = p
	resources := slices.Clone(p.executor.GetResources())
	for _, info := range m.GetTasks() {
		p.tasks = append(p.tasks, &task{process: p, info: info})
		resources = append(resources, info.GetResources()...)
	}
	needs := resource.Of(resources...).Unallocate()
	for _, r := range resources {
		// Record ports without their reservations, so that the ports of different roles can be compared.
		if r.GetName() == "ports" {
			p.ports = p.ports.Add(resource.Of(&mesos.Resource{Name: r.Name, Type: r.Type, Ranges: r.Ranges}))
		}
	}
	n.processes = append(n.processes, p)
	if n.rejecting || n.draining != nil || !n.total.Contains(needs.NonRevocable()) || n.w.injectFailure("staging") {
		p.reason = mesos.TaskStatus_REASON_INVALID_OFFERS.Enum()
		p.exit(mesos.TaskState_TASK_DROPPED)
		return
	}
	p.resources = needs
	n.w.checkHostPorts(p)
	n.w.checkNodePorts(p)
	n.w.checkArchitecture(p)
	if n.w.startDelay > 0 {
		p.enter(mesos.TaskState_TASK_STARTING)
	}
	p.then(startTime+n.w.startDelay, p.start)
}

// then schedules the process's next phase. The phase is skipped if the process's state changes first.
func (p *process) then(d time.Duration, next func()) {
	state, generation := p.state, p.generation
	p.node.w.after(d, func() {
		if p.state == state && p.generation == generation {
			next()
		}
	})
}

func (p *process) start() {
	w := p.node.w
	before := w.serial
	if p.node.broken || p.node.unmounted && len(p.mounts) > 0 || w.injectFailure("starting") ||
		!p.useVolumes() || !w.mountGroupVolumes(p) {
		p.reason = mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED.Enum()
		p.exit(mesos.TaskState_TASK_FAILED)
		return
	}
	w.mountVolumes(p)
	w.checkDowngrade(p)
	if w.oracle != nil {
		w.checkInstant(p, before)
		w.recordTransaction(p, before)
	}
	p.started = true
	p.enter(mesos.TaskState_TASK_RUNNING)
	if w.injectFailure("running") {
		p.exit(mesos.TaskState_TASK_FAILED)
		return
	}
	p.behave()
}

// behave schedules the check results and the exit of a process that has started.
func (p *process) behave() {
	if p.hasHealthCheck || p.tasks[0].info.Check != nil {
		p.then(checkTime, func() { p.check(p.does != "unhealthy") })
	}
	if outcome, after, exits := strings.Cut(p.does, ":"); exits {
		state := mesos.TaskState_TASK_FINISHED
		if outcome == "fail" {
			state = mesos.TaskState_TASK_FAILED
		}
		after, varies := strings.CutPrefix(after, "<")
		duration := must(time.ParseDuration(after))
		if varies {
			duration -= time.Duration(p.node.w.random.Int64N(int64(duration * 3 / 4)))
		}
		p.then(duration, func() { p.stop(state) })
	}
}

func (p *process) check(healthy bool) {
	p.healthy, p.checked = &healthy, true
	if p.node.partitioned && p.policy().Restart != "" {
		if p.unreported = true; !healthy {
			p.stop(mesos.TaskState_TASK_FAILED)
		}
		return
	}
	p.enter(mesos.TaskState_TASK_RUNNING)
}

func (p *process) kill() {
	switch {
	case p.state == mesos.TaskState_TASK_RUNNING && p.withheld == nil:
		p.enter(mesos.TaskState_TASK_KILLING)
		grace, state := stopTime, mesos.TaskState_TASK_KILLED
		if p.does == "linger" {
			grace = lingerTime
		}
		if p.node.w.injectFailure("killing") {
			state = mesos.TaskState_TASK_FAILED
		}
		p.then(grace, func() { p.exit(state) })
	case p.state != mesos.TaskState_TASK_KILLING:
		p.exit(mesos.TaskState_TASK_KILLED)
	}
}

func (p *process) alive() bool { return p != nil && !p.state.Terminal() }

// ready reports whether the process runs and has passed all its checks.
func (p *process) ready() bool {
	return p != nil && p.state == mesos.TaskState_TASK_RUNNING && p.withheld == nil &&
		(!p.hasHealthCheck || p.healthy != nil && *p.healthy) && (!p.hasReadinessCheck || p.checked)
}

func (p *process) exit(state mesos.TaskState) {
	if !p.alive() {
		return
	}
	if state == mesos.TaskState_TASK_KILLED && p.node.draining.GetMarkGone() {
		state = mesos.TaskState_TASK_GONE_BY_OPERATOR
		p.node.w.agentGone(p.node.id)
	}
	p.enter(state)
	p.exitExecutor()
}

func (p *process) exitExecutor() {
	if p.executor != nil {
		p.node.send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_ExecutorExited{
			ExecutorExited: &protocol.ExecutorExited{FrameworkId: p.framework.Id, ExecutorId: p.executor.ExecutorId},
		}})
	}
}

// enter sets the process's state and sends a status update for each of its tasks.
func (p *process) enter(state mesos.TaskState) {
	p.state = state
	for _, t := range p.tasks {
		if t.updates = append(t.updates, t.status()); len(t.updates) == 1 {
			t.sendUpdate()
		}
	}
}

func (t *task) status() *mesos.TaskStatus {
	p := t.process
	s := &mesos.TaskStatus{
		TaskId: t.info.TaskId, State: p.state.Enum(), AgentId: t.info.AgentId, Uuid: p.node.w.uuid(), Reason: p.reason,
		ExecutorId: p.executor.GetExecutorId(), Timestamp: proto.Float64(float64(p.node.w.now.UnixMilli()) / 1000),
		Source: mesos.TaskStatus_SOURCE_AGENT.Enum(),
	}
	tasklabel.OfflineRestarts{Count: p.restarts, Time: epoch}.AddTo(s)
	if p.node.draining != nil && (p.state.Terminal() || p.state == mesos.TaskState_TASK_KILLING) {
		s.Reason = mesos.TaskStatus_REASON_AGENT_DRAINING.Enum()
	}
	if p.state != mesos.TaskState_TASK_RUNNING || !p.checked {
		return s
	}
	if t.info.HealthCheck != nil {
		if s.Healthy = p.healthy; !*p.healthy {
			tooManyFailures := &mesos.Label{Key: proto.String("kill_task"), Value: proto.String("true")}
			s.Labels = &mesos.Labels{Labels: append(s.GetLabels().GetLabels(), tooManyFailures)}
		}
	}
	if c := t.info.Check; c != nil {
		if s.CheckStatus = (&mesos.CheckStatusInfo{Type: c.Type}); c.Http != nil {
			s.CheckStatus.Http = &mesos.CheckStatusInfo_Http{StatusCode: proto.Uint32(200)}
		} else if c.Command != nil {
			s.CheckStatus.Command = &mesos.CheckStatusInfo_Command{ExitCode: proto.Int32(0)}
		}
	}
	return s
}

func (t *task) done() bool { return !t.process.alive() && len(t.updates) == 0 }

// sendUpdate sends the oldest unacknowledged update.
func (t *task) sendUpdate() {
	if p := t.process; len(t.updates) > 0 {
		p.node.send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Update{
			Update: &protocol.Update{FrameworkId: p.framework.Id, Status: t.updates[0], LatestState: p.state.Enum()},
		}})
		p.node.scheduleResend()
	}
}

func (t *task) acknowledge(uuid []byte) {
	if len(t.updates) == 0 || !bytes.Equal(t.updates[0].Uuid, uuid) {
		return
	}
	t.updates = t.updates[1:]
	t.sendUpdate()
	if p := t.process; !slices.ContainsFunc(p.tasks, func(t *task) bool { return !t.done() }) {
		p.node.discard(func(other *process) bool { return other == p })
	}
}

// describe adds the process's tasks to the agent's registration message.
func (p *process) describe(r *protocol.Register) {
	for _, t := range p.tasks {
		if t.done() {
			continue
		}
		m := &mesos.Task{
			Name: t.info.Name, TaskId: t.info.TaskId, FrameworkId: p.framework.Id, AgentId: t.info.AgentId,
			ExecutorId: p.executor.GetExecutorId(), State: p.state.Enum(), Resources: t.info.Resources,
			Container: t.info.Container, Labels: t.info.Labels, Discovery: t.info.Discovery,
		}
		if p.state != mesos.TaskState_TASK_STAGING {
			m.Statuses = []*mesos.TaskStatus{t.status()}
		}
		if len(t.updates) > 0 {
			m.StatusUpdateState, m.StatusUpdateUuid = t.updates[0].State, t.updates[0].Uuid
		}
		r.Tasks = append(r.Tasks, m)
	}
	if p.executor != nil && p.alive() {
		r.Executors = append(r.Executors, p.executor)
	}
	id := p.framework.GetId().GetValue()
	if !slices.ContainsFunc(r.Frameworks, func(f *mesos.FrameworkInfo) bool { return f.GetId().GetValue() == id }) {
		r.Frameworks = append(r.Frameworks, p.framework)
	}
}

// processesOf returns the live processes of a service or job, oldest first.
func (w *world) processesOf(owner string) (out []*process) {
	for _, a := range w.byOwner[owner] {
		if a.process.alive() {
			out = append(out, a.process)
		}
	}
	return out
}

func (w *world) crashProcess(s step) {
	if list := w.processesOf(s.args[0]); len(list) > 0 {
		list[s.number(1)%len(list)].stop(mesos.TaskState_TASK_FAILED)
	}
}

func (w *world) sickenProcess(s step) {
	if list := w.processesOf(s.args[0]); len(list) > 0 {
		if p := list[s.number(1)%len(list)]; p.ready() && p.hasHealthCheck {
			p.check(false)
		}
	}
}
