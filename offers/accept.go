package offers

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/cluster"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/operation"
	"muster/offers/protocol"
	"muster/offers/resource"
	"muster/offers/task"
	"muster/offers/validate"
)

// acceptCall answers an ACCEPT. One that only launches tasks is answered first, for its framework is to hear of them
// later; one that converts resources when that is on disk.
func (m *Master) acceptCall(l cluster.Link, id uint64, f *cluster.Framework, call *scheduler.Call_Accept) {
	reply := &cluster.OperationReply{Link: l, Call: id}
	if !slices.ContainsFunc(call.GetOperations(), func(op *mesos.Offer_Operation) bool { return !op.Launches() }) {
		m.Reply(l, id, cluster.StatusAccepted, "")
		m.accept(f, call, reply)
		return
	}
	m.accept(f, call, reply)
	m.Operations.ReplyWhenWritten(reply)
}

// accept uses offers: one operation after the other converts what they hold or
// launches tasks on it, and the rest is declined. Every task it names gets a status,
// now or from its agent. What it converts is added to reply.
// Mesos: src/master/master.cpp, Master::accept and Master::_accept.
func (m *Master) accept(f *cluster.Framework, call *scheduler.Call_Accept, reply *cluster.OperationReply) {
	offers, err := m.usable(f, call.GetOfferIds())
	if err != nil {
		m.acceptFailed(f, call, err)
		return
	}
	var offered resource.Set
	for _, o := range offers {
		m.TakeOffer(o)
		offered = offered.Add(o.Resources)
	}
	m.OfferAnswered(f)
	if len(call.GetOperations()) > 0 {
		f.Asked = time.Time{}
	}
	x := &acceptance{m: m, reply: reply, framework: f, agent: offers[0].Agent, role: offers[0].Role, left: operation.Offer(offered)}
	for _, op := range call.GetOperations() {
		x.apply(op)
	}
	made, declined := x.left.Left()
	m.Recover(f.ID, x.agent.ID, made, nil) // offered again at once
	m.Recover(f.ID, x.agent.ID, declined, cluster.Refusal(call.GetFilters()))
}

// usable returns the offers of an ACCEPT, which must all be the framework's, of one
// agent and of one role.
// Mesos: src/master/validation.cpp, offer::validate.
func (m *Master) usable(f *cluster.Framework, ids []*mesos.OfferID) ([]*cluster.Offer, error) {
	if len(ids) == 0 {
		return nil, mesos.Error("No offers specified: 'accept.offer_ids' is empty")
	}
	seen := map[string]bool{}
	for _, id := range ids {
		if seen[id.GetValue()] {
			return nil, mesos.Errorf("Duplicate offer %s in offer list", id.GetValue())
		}
		seen[id.GetValue()] = true
	}
	var out []*cluster.Offer
	for _, id := range ids {
		o := m.Offers[id.GetValue()]
		if o == nil {
			return nil, mesos.Errorf("Offer %s is no longer valid", id.GetValue())
		}
		out = append(out, o)
	}
	for _, o := range out {
		if o.Framework != f {
			return nil, mesos.Errorf("Offer %s has invalid framework %s while framework %s is expected", o.ID, o.Framework.ID, f.ID)
		}
	}
	first := out[0]
	for _, o := range out {
		if o.Role != first.Role {
			return nil, mesos.Errorf("Aggregated offers must be allocated to the same role. Offer %s uses role '%s' "+
				"but another is using role '%s'", o.ID, o.Role, first.Role)
		}
	}
	for _, o := range out {
		if o.Agent != first.Agent {
			return nil, mesos.Errorf("Aggregated offers must belong to one single agent. Offer %s uses agent %s and agent %s",
				o.ID, o.Agent.ID, first.Agent.ID)
		}
	}
	return out, nil
}

// acceptFailed answers an ACCEPT whose offers cannot be used: those of them that
// are the framework's are given up, and no task is launched.
func (m *Master) acceptFailed(f *cluster.Framework, call *scheduler.Call_Accept, why error) {
	for _, id := range call.GetOfferIds() {
		if o := f.Offers[id.GetValue()]; o != nil {
			m.Discard(o, nil)
		}
	}
	text := cluster.Clip(why.Error())
	for _, op := range call.GetOperations() {
		for _, t := range op.Launched() {
			m.Tell(f, m.Status(t.GetTaskId().GetValue(), t.GetAgentId().GetValue(), "", mesos.TaskState_TASK_DROPPED,
				mesos.TaskStatus_REASON_INVALID_OFFERS, "Task launched with invalid offers: "+text))
		}
		if !op.Launches() {
			m.Operations.Fail(f, op, "Operation attempted with invalid offers: "+text)
		}
	}
}

// acceptance is one ACCEPT being carried out.
type acceptance struct {
	m         *Master
	reply     *cluster.OperationReply
	framework *cluster.Framework
	agent     *cluster.Agent
	role      string
	left      *operation.Offered // allocated to role
	converted int                // see maxConverted
	on        validate.Place     // see place
}

func (x *acceptance) apply(op *mesos.Offer_Operation) {
	switch op.GetType() {
	case mesos.Offer_Operation_LAUNCH:
		for _, t := range op.GetLaunch().GetTaskInfos() {
			if op.Id != nil {
				x.reject(t, mesos.TaskStatus_REASON_TASK_INVALID, "The `id` field cannot be set on LAUNCH operations")
				continue
			}
			if err := x.m.Config.ACLs.AuthorizeTask(x.framework.Info, t, t.GetExecutor()); err != nil {
				x.reject(t, mesos.TaskStatus_REASON_TASK_UNAUTHORIZED, err.Error())
				continue
			}
			x.launch(t)
		}
	case mesos.Offer_Operation_LAUNCH_GROUP:
		x.applyGroup(op)
	case mesos.Offer_Operation_UNKNOWN:
		// As in Mesos: an operation of a later version.
	default:
		x.convert(op)
	}
}

// reject tells the framework that a task was not launched for what it says.
func (x *acceptance) reject(t *mesos.TaskInfo, r mesos.TaskStatus_Reason, text string) {
	x.m.Tell(x.framework, x.m.Status(t.GetTaskId().GetValue(), t.GetAgentId().GetValue(), "",
		mesos.TaskState_TASK_ERROR, r, text))
}

// tasks fills in what tasks of the call leave out.
func (x *acceptance) tasks() task.Preparer {
	return task.Preparer{Framework: x.framework.Info.GetId(), Role: x.role}
}

// place is where the next task goes: what is there changes with each.
func (x *acceptance) place() *validate.Place {
	f, a := x.framework, x.agent
	x.on = validate.Place{
		Framework: f.ID, Tasks: &f.Tasks, Unreachable: f.Unreachable,
		Agent: a.ID, Capabilities: a.Caps, OnAgent: a.Tasks, Executors: a.Executors[f.ID], Available: x.left.Available(),
	}
	return &x.on
}

// launch starts one task on what remains of the offers.
func (x *acceptance) launch(info *mesos.TaskInfo) {
	w := x.tasks().Task(info)
	if err := x.place().Task(w); err != nil {
		x.reject(info, mesos.TaskStatus_REASON_TASK_INVALID, err.Error())
		return
	}
	run := &protocol.RunTask{Framework: x.framework.Info, Tasks: []*mesos.TaskInfo{w.Info}}
	if e := w.Info.GetExecutor(); e != nil {
		run.LaunchExecutor = proto.Bool(x.startExecutor(e, w.Executor))
	}
	x.start(w)
	x.m.ToAgent(x.agent, &protocol.MasterToAgent{Message: &protocol.MasterToAgent_RunTask{RunTask: run}})
}

// applyGroup starts all tasks of a group on one executor, or none of them.
func (x *acceptance) applyGroup(op *mesos.Offer_Operation) {
	group := op.GetLaunchGroup().GetTaskGroup().GetTasks()
	fail := func(why mesos.TaskStatus_Reason, text string) {
		for _, t := range group {
			x.reject(t, why, text)
		}
	}
	if op.Id != nil {
		fail(mesos.TaskStatus_REASON_TASK_GROUP_INVALID, "The `id` field cannot be set on LAUNCH_GROUP operations")
		return
	}
	for _, t := range group {
		if err := x.m.Config.ACLs.AuthorizeTask(x.framework.Info, t, op.GetLaunchGroup().GetExecutor()); err != nil {
			fail(mesos.TaskStatus_REASON_TASK_GROUP_UNAUTHORIZED, "Task '"+t.GetTaskId().GetValue()+"': "+err.Error())
			return
		}
	}
	if len(group) == 0 {
		return
	}
	g := x.tasks().Group(op.GetLaunchGroup())
	if err := x.place().Group(g); err != nil {
		fail(mesos.TaskStatus_REASON_TASK_GROUP_INVALID, err.Error())
		return
	}
	run := &protocol.RunTask{Framework: x.framework.Info, Executor: g.Executor}
	run.LaunchExecutor = proto.Bool(x.startExecutor(g.Executor, g.Resources))
	for _, w := range g.Tasks {
		x.start(w)
		run.Tasks = append(run.Tasks, w.Info)
	}
	x.m.ToAgent(x.agent, &protocol.MasterToAgent{Message: &protocol.MasterToAgent_RunTask{RunTask: run}})
}

// startExecutor counts an executor if it is not there yet, and tells whether it was not.
func (x *acceptance) startExecutor(info *mesos.ExecutorInfo, res resource.Set) bool {
	if x.agent.Executors[x.framework.ID][info.GetExecutorId().GetValue()] != nil {
		return false
	}
	x.spend(res)
	x.m.AddExecutor(x.agent, x.framework, info, res)
	return true
}

func (x *acceptance) start(w *task.Prepared) {
	x.spend(w.Resources)
	w.Info.AgentId = x.agent.Info.GetId() // the same, once for all tasks
	t := task.Launched(x.framework.Info, w, &x.framework.TaskUse)
	x.framework.Ends.Launched(t)
	x.m.AddTask(x.agent, t)
}

// spend takes what is used off what is left. More uses of a shared volume than were
// offered are allocated, too.
func (x *acceptance) spend(used resource.Set) {
	if more := x.left.Use(used); !more.Empty() {
		x.m.Allocator.UpdateAllocation(x.framework.ID, x.agent.ID, resource.Set{}, more)
	}
}
