package simulation

import (
	"encoding/binary"
	"fmt"

	"muster/node/frameworks/kubernetes"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/tenant"
)

const store, frameworkKey = "kubernetes/test", "framework"

// A framework drives the scheduler as packages runner and controller do.
type framework struct {
	*kubernetes.Scheduler
	w       *world
	id      *mesos.FrameworkID
	session string
	calls   int
	deleted bool

	occupancy *kubernetes.Occupancy
}

func newFramework(w *world) *framework {
	var seed [32]byte
	binary.BigEndian.PutUint64(seed[:], w.random.Uint64())
	entries := w.registry.Entries(store)
	f := &framework{Scheduler: must(kubernetes.New(w.cluster, store, seed, entries)), w: w}
	f.SetStoredAgents(w.registry.Agents)
	f.SetGroups(func() tenant.Directory { return tenant.NewDirectory(w.groups, nil) }, w.ledger)
	f.SetCatalog(w.catalog.exchange, func() bool { return !w.upgrading })
	f.UseRevocableResources()
	if id := string(entries[frameworkKey]); id != "" {
		f.id = &mesos.FrameworkID{Value: &id}
	}
	return f
}

func (f *framework) subscribe() {
	if f.session != "" || f.deleted {
		return
	}
	f.session = fmt.Sprint(f.w.next())
	info := f.Framework()
	info.Id = f.id
	f.w.fromGateway(&protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Subscribe{
		Subscribe: &protocol.Subscribe{SessionId: new(f.session), Call: &scheduler.Call{
			Type: scheduler.Call_SUBSCRIBE.Enum(), FrameworkId: f.id,
			Subscribe: &scheduler.Call_Subscribe{FrameworkInfo: info},
		}},
	}})
}

func (f *framework) receive(m *protocol.MasterToGateway) {
	if m.GetClosed() != nil {
		f.session = ""
	}
	e := m.GetEvent().GetEvent()
	status := e.GetUpdate().GetStatus()
	switch {
	case e == nil:
		return
	case status.GetState() == mesos.TaskState_TASK_ERROR && f.w.loss == 0:
		f.w.Fatalf("invalid task %s: %s", status.GetTaskId().GetValue(), status.GetMessage())
	case e.Subscribed != nil:
		f.id = e.Subscribed.FrameworkId
		f.write(&registry.Entry{Store: new(store), Key: new(frameworkKey), Value: []byte(f.id.GetValue())})
		f.call(&scheduler.Call{Type: scheduler.Call_RECONCILE.Enum(), Reconcile: &scheduler.Call_Reconcile{}})
	case e.Error != nil && f.w.registry.FrameworkRemoved(f.id.GetValue()):
		f.id = nil
		f.FrameworkRemoved(f.w.now)
	}
	f.Handle(f.w.now, e)
	if f.tick(); status.GetUuid() != nil {
		f.call(&scheduler.Call{Type: scheduler.Call_ACKNOWLEDGE.Enum(), Acknowledge: &scheduler.Call_Acknowledge{
			AgentId: status.AgentId, TaskId: status.TaskId, Uuid: status.Uuid,
		}})
	}
}

func (f *framework) tick() {
	f.Tick(f.w.now)
	writes, calls, effects := f.TakeOutput()
	if len(writes) > 0 {
		f.write(writes...)
	}
	for _, c := range calls {
		f.call(c)
	}
	for _, e := range effects {
		f.w.logf("%T%+v", e, e)
		f.w.post(func() { f.w.kube.apply(e) })
	}
}

func (f *framework) write(entries ...*registry.Entry) {
	op := &registry.Op{Op: &registry.Op_UpdateEntries{UpdateEntries: &registry.UpdateEntries{Entries: entries}}}
	if err := f.w.registry.Apply(op); err != nil {
		f.w.Fatal(err)
	}
}

func (f *framework) call(c *scheduler.Call) {
	if f.calls++; f.w.lost() {
		f.w.logf("lost call %v", c.GetType())
		return
	}
	if c.FrameworkId = f.id; c.UpdateFramework != nil {
		c.UpdateFramework.FrameworkInfo.Id = f.id
	}
	call := &protocol.Call{CallId: new(f.w.next()), SessionId: new(f.session), Call: c}
	f.w.post(func() {
		f.w.fromGateway(&protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Call{Call: call}})
	})
}
