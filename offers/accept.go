package offers

import (
	"slices"
	"time"

	"muster/offers/core/cluster"
	"muster/offers/extension/pool"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/operation"
	"muster/offers/protocol"
	"muster/offers/resource"
	"muster/offers/task"
	"muster/offers/tenant"
	"muster/offers/validate"
)

// accept handles an ACCEPT call. It applies the call's operations to its offers, and declines the remaining resources.
//
// Invariants:
//   - The call gets exactly one reply. A rejected task or operation does not make the reply an error.
//   - Every task in the call gets a status, either immediately or from its agent.
//   - Every resource of a valid offer is either used by a task or executor, or returned to the allocator.
//
// Mesos: src/master/master.cpp, Master::accept and Master::_accept.
func (m *Master) accept(l cluster.Link, id uint64, f *cluster.Framework, call *scheduler.Call_Accept) {
	// A call that only launches tasks is answered now, so that the reply arrives before the tasks' status updates. A
	// call that converts resources is answered once the agent has stored the operations, or has failed to respond.
	reply := &cluster.OperationReply{Link: l, Call: id}
	converts := slices.ContainsFunc(call.GetOperations(), func(op *mesos.Offer_Operation) bool { return !op.Launches() })
	if !converts {
		m.Reply(l, id, cluster.StatusAccepted, "")
	}

	// Validate all offers before taking any. One invalid offer fails every operation.
	offers, err := m.validateOffers(f, call.GetOfferIds())
	if err != nil {
		m.acceptFailed(f, call, err)
		if converts {
			m.Reply(l, id, cluster.StatusAccepted, "") // there is no write to wait for
		}
		return
	}

	// Take the offers. The allocator still counts their resources as allocated, so a launch does not have to add them.
	var offered resource.Set
	for _, o := range offers {
		m.TakeOffer(o)
		offered = offered.Add(o.Resources)
	}
	m.OfferAnswered(f) // after TakeOffer, because it looks at the offers that are still outstanding
	if len(call.GetOperations()) > 0 {
		f.RequestedOffersAt = time.Time{} // the framework no longer counts as waiting for offers
	}

	// Apply the operations in order. Each sees the resources that the earlier ones have left or produced, so one call
	// can reserve disk space, create a volume and launch a task on it. A failed operation does not stop the others.
	first := offers[0] // all offers have the same agent and role
	x := &acceptance{
		m: m, reply: reply, framework: f, agent: first.Agent, role: first.Role, left: operation.NewOffered(offered),
	}
	if f.Group != "" {
		x.rules = new(m.rulesOf(f.Group))
	}
	for _, op := range call.GetOperations() {
		x.apply(op)
	}

	// Return the unused resources. The call's filter does not apply to those that its operations have produced, so that
	// a new reservation or volume can be offered again immediately.
	produced, declined := x.left.Remaining()
	m.RecoverResources(f.ID, x.agent.ID, produced, nil)
	m.RecoverOffered(first, declined, cluster.FilterDuration(call.GetFilters()))

	if converts {
		m.Operations.ReplyWhenWritten(reply)
	}
}

// validateOffers looks up the offers of an ACCEPT. They must all belong to the framework, and have the same agent and
// role.
// Mesos: src/master/validation.cpp, offer::validate.
func (m *Master) validateOffers(f *cluster.Framework, ids []*mesos.OfferID) ([]*cluster.Offer, error) {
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

// acceptFailed handles an ACCEPT call that names invalid offers. It discards any of the named offers that belong to the
// framework, and fails every task and operation in the call.
func (m *Master) acceptFailed(f *cluster.Framework, call *scheduler.Call_Accept, why error) {
	for _, id := range call.GetOfferIds() {
		if o := f.Offers[id.GetValue()]; o != nil {
			m.DiscardOffer(o, nil)
		}
	}
	text := cluster.Truncate(why.Error())
	for _, op := range call.GetOperations() {
		for _, t := range op.Launched() {
			m.SendStatus(f, m.NewTaskStatus(t.GetTaskId().GetValue(), t.GetAgentId().GetValue(), "",
				mesos.TaskState_TASK_DROPPED,
				mesos.TaskStatus_REASON_INVALID_OFFERS, "Task launched with invalid offers: "+text))
		}
		if !op.Launches() {
			m.Operations.Fail(f, op, "Operation attempted with invalid offers: "+text)
		}
	}
}

// acceptance holds the state of an ACCEPT call while it is processed.
type acceptance struct {
	m         *Master
	reply     *cluster.OperationReply
	framework *cluster.Framework
	agent     *cluster.Agent
	role      string
	rules     *tenant.Rules          // nil unless the framework belongs to a group
	left      *operation.Offered     // the remaining offered resources, allocated to role
	converted int                    // conversion cost so far; see maxConverted
	on        validate.LaunchContext // reused by launchTarget
}

// apply applies one operation to the remaining offered resources, or reports its failure to the framework.
func (x *acceptance) apply(op *mesos.Offer_Operation) {
	// Add the group's defaults first, so that all checks see the task that will run.
	if x.rules != nil {
		op = x.rules.WithDefaults(op, pool.Of(x.agent.Info.GetAttributes()))
	}

	switch op.GetType() {
	case mesos.Offer_Operation_LAUNCH:
		for _, t := range op.GetLaunch().GetTaskInfos() {
			x.launchTask(op, t)
		}
	case mesos.Offer_Operation_LAUNCH_GROUP:
		x.launchGroup(op)
	case mesos.Offer_Operation_UNKNOWN:
		return // ignore operations from later API versions, as Mesos does
	default:
		x.convert(op)
	}
}

// launchTask launches one task of a LAUNCH operation on the remaining offered resources.
func (x *acceptance) launchTask(op *mesos.Offer_Operation, info *mesos.TaskInfo) {
	// Check the task. Nothing is recorded until all checks have passed, so a rejection has nothing to undo.
	if op.Id != nil {
		x.reject(info, mesos.TaskStatus_REASON_TASK_INVALID, "The `id` field cannot be set on LAUNCH operations")
		return
	}
	if err := x.authorize(info, info.GetExecutor()); err != nil {
		x.reject(info, mesos.TaskStatus_REASON_TASK_UNAUTHORIZED, err.Error())
		return
	}
	t := x.preparer().Task(info)
	if err := x.launchTarget().ValidateTask(t); err != nil {
		x.reject(info, mesos.TaskStatus_REASON_TASK_INVALID, err.Error())
		return
	}
	if err := x.checkGroupQuota(t.Executor, t); err != nil {
		x.drop(t, err)
		return
	}

	// Record the launch. markUnallocated comes first, because it compares the task with the agent's usage without it.
	run := &protocol.RunTask{Framework: x.framework.Info, Tasks: []*mesos.TaskInfo{t.Info}}
	x.markUnallocated(t.Info.GetExecutor(), t.Executor, t)
	if e := t.Info.GetExecutor(); e != nil {
		added := x.addExecutor(e, t.Executor)
		run.LaunchExecutor = &added
	}
	x.addTask(t)

	x.m.SendToAgent(x.agent, &protocol.MasterToAgent{Message: &protocol.MasterToAgent_RunTask{RunTask: run}})
}

// launchGroup is like launchTask for a LAUNCH_GROUP operation. It launches all tasks on one executor, or none of them
// if any is rejected.
func (x *acceptance) launchGroup(op *mesos.Offer_Operation) {
	infos := op.GetLaunchGroup().GetTaskGroup().GetTasks()
	if len(infos) == 0 {
		return
	}
	rejectAll := func(why mesos.TaskStatus_Reason, text string) {
		for _, t := range infos {
			x.reject(t, why, text)
		}
	}

	// Check the group.
	if op.Id != nil {
		rejectAll(mesos.TaskStatus_REASON_TASK_GROUP_INVALID, "The `id` field cannot be set on LAUNCH_GROUP operations")
		return
	}
	for _, t := range infos {
		if err := x.authorize(t, op.GetLaunchGroup().GetExecutor()); err != nil {
			rejectAll(mesos.TaskStatus_REASON_TASK_GROUP_UNAUTHORIZED, "Task '"+t.GetTaskId().GetValue()+"': "+err.Error())
			return
		}
	}
	g := x.preparer().Group(op.GetLaunchGroup())
	if err := x.launchTarget().ValidateGroup(g); err != nil {
		rejectAll(mesos.TaskStatus_REASON_TASK_GROUP_INVALID, err.Error())
		return
	}
	forExecutor := g.Resources
	if x.hasExecutor(g.Executor) {
		forExecutor = resource.Set{} // already counted
	}
	if err := x.checkGroupQuota(forExecutor, g.Tasks...); err != nil {
		for _, t := range g.Tasks {
			x.drop(t, err)
		}
		return
	}

	// Record the launch.
	x.markUnallocated(g.Executor, g.Resources, g.Tasks...)
	added := x.addExecutor(g.Executor, g.Resources)
	run := &protocol.RunTask{Framework: x.framework.Info, Executor: g.Executor, LaunchExecutor: &added}
	for _, t := range g.Tasks {
		x.addTask(t)
		run.Tasks = append(run.Tasks, t.Info)
	}

	x.m.SendToAgent(x.agent, &protocol.MasterToAgent{Message: &protocol.MasterToAgent_RunTask{RunTask: run}})
}

// authorize checks that a task selects its agent's pool, and that the ACLs and its group's policy allow it.
func (x *acceptance) authorize(t *mesos.TaskInfo, executor *mesos.ExecutorInfo) error {
	if name := pool.Of(x.agent.Info.GetAttributes()); !pool.OfTask(x.framework.Info, t.GetLabels()).Includes(name) {
		return mesos.Errorf("Agent %s is in the node pool '%s', which the task's label '%s' does not select",
			x.agent.ID, name, pool.Label)
	}
	if x.rules != nil {
		if err := x.rules.CheckLaunch(t, executor); err != nil {
			return err
		}
	}
	return x.m.Config.ACLs.AuthorizeTask(x.framework.Info, t, executor)
}

// reject sends the framework TASK_ERROR for a task that is invalid or unauthorized.
func (x *acceptance) reject(t *mesos.TaskInfo, r mesos.TaskStatus_Reason, text string) {
	x.m.SendStatus(x.framework, x.m.NewTaskStatus(t.GetTaskId().GetValue(), t.GetAgentId().GetValue(), "",
		mesos.TaskState_TASK_ERROR, r, text))
}

// drop sends the framework TASK_DROPPED for a valid task that cannot be launched now.
func (x *acceptance) drop(t *task.Prepared, why error) {
	x.m.SendStatus(x.framework, x.m.NewTaskStatus(t.Info.GetTaskId().GetValue(), x.agent.ID, "",
		mesos.TaskState_TASK_DROPPED, mesos.TaskStatus_REASON_INVALID_OFFERS, "Task was not launched: "+why.Error()))
}

// preparer returns a Preparer that fills in defaults for the call's tasks.
func (x *acceptance) preparer() task.Preparer {
	return task.Preparer{Framework: x.framework.Info.GetId(), Role: x.role}
}

// launchTarget returns the current agent and framework state for validating the next task. The state changes with every
// launch.
func (x *acceptance) launchTarget() *validate.LaunchContext {
	f, a := x.framework, x.agent
	x.on = validate.LaunchContext{
		Framework: f.ID, Tasks: &f.Tasks, Unreachable: f.Unreachable,
		Agent: a.ID, Capabilities: a.Caps, OnAgent: a.Tasks, Executors: a.Executors[f.ID], Available: x.left.Available(),
	}
	return &x.on
}

// hasExecutor reports whether the framework already has the executor on the agent.
func (x *acceptance) hasExecutor(info *mesos.ExecutorInfo) bool {
	return x.agent.Executors[x.framework.ID][info.GetExecutorId().GetValue()] != nil
}

// addExecutor adds an executor to the agent unless it already exists, and reports whether it was added.
func (x *acceptance) addExecutor(info *mesos.ExecutorInfo, res resource.Set) bool {
	if x.hasExecutor(info) {
		return false
	}
	x.consume(res)
	x.m.AddExecutor(x.agent, x.framework, info, res)
	return true
}

// addTask adds a task to the agent, in the state TASK_STAGING.
func (x *acceptance) addTask(w *task.Prepared) {
	x.consume(w.Resources)
	w.Info.AgentId = x.agent.Info.GetId() // same value, but shared by all tasks to save memory
	// A leader of 0.7.0 would never list the task in the network map, so its node would keep the provisional rules.
	if x.m.Registry.UpgradeFinished() {
		w.Info.Labels = x.m.Tenants.WithIsolationLabel(x.framework.Info, w.Info)
	}
	t := task.NewStaging(x.framework.Info, w, &x.framework.TaskUse)
	x.framework.Ends.Launched(t)
	x.m.AddTask(x.agent, t)
}

// consume subtracts the used resources from the remaining offered resources. If tasks use more copies of a shared
// volume than were offered, the additional copies are allocated to the framework.
func (x *acceptance) consume(used resource.Set) {
	if more := x.left.Consume(used); !more.Empty() {
		x.m.Allocator.UpdateAllocation(x.framework.ID, x.agent.ID, resource.Set{}, more)
	}
}
