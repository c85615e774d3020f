package leadersim

import (
	"fmt"
	"time"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/registry"
)

// runFramework lets a framework with a new name and role run one task, and tear itself down.
func (y *year) runFramework() {
	batch := &batchCore{name: fmt.Sprintf("batch%09d", y.nextSerial())}
	r := &runner{leader: y.leader, core: batch}
	r.subscribe()
	y.await("the task of "+batch.name, func() bool { return batch.finished })
	y.advance(time.Second)
	if id := y.frameworks[r.name].GetValue(); !y.state.FrameworkRemoved(id) {
		y.check(fmt.Errorf("framework %s was not removed", id))
	}
	delete(y.frameworks, r.name)
	delete(y.leader.runners, r.session)
}

// batchCore is a framework whose only task fails.
type batchCore struct {
	name               string
	launched, finished bool
	calls              []*scheduler.Call
}

func (b *batchCore) Framework() *mesos.FrameworkInfo {
	return &mesos.FrameworkInfo{
		Principal: new("admin"), User: new("nobody"), Name: &b.name, Roles: []string{b.name},
		Capabilities: []*mesos.FrameworkInfo_Capability{{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE.Enum()}},
	}
}

func (b *batchCore) Handle(_ time.Time, e *scheduler.Event) {
	if offered := e.GetOffers().GetOffers(); len(offered) > 0 && !b.launched { // it holds all other offers
		b.launch(offered[0])
	}
	if status := e.GetUpdate().GetStatus(); status != nil && status.GetState().Terminal() && !b.finished {
		b.finished = true
		b.calls = append(b.calls, &scheduler.Call{Type: scheduler.Call_TEARDOWN.Enum()})
	}
}

func (b *batchCore) launch(o *mesos.Offer) {
	task := &mesos.TaskInfo{
		Name: &b.name, TaskId: &mesos.TaskID{Value: &b.name}, AgentId: o.AgentId,
		Command: &mesos.CommandInfo{Value: new("fail")},
	}
	for _, r := range o.Resources {
		if r.GetName() == "cpus" || r.GetName() == "mem" {
			task.Resources = append(task.Resources, r)
		}
	}
	b.launched = true
	b.calls = append(b.calls, &scheduler.Call{Type: scheduler.Call_ACCEPT.Enum(), Accept: &scheduler.Call_Accept{
		OfferIds: []*mesos.OfferID{o.Id},
		Operations: []*mesos.Offer_Operation{{
			Type:   mesos.Offer_Operation_LAUNCH.Enum(),
			Launch: &mesos.Offer_Operation_Launch{TaskInfos: []*mesos.TaskInfo{task}},
		}},
	}})
}

func (*batchCore) Tick(time.Time) {}

func (*batchCore) Deadline() time.Time { return time.Time{} }

func (b *batchCore) finishStep() (_ []*registry.Entry, calls []*scheduler.Call) {
	calls, b.calls = b.calls, nil
	return nil, calls
}
