package offers

import (
	"fmt"
	"testing"
	"time"

	"muster/offers/core/cluster"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
	"muster/offers/resource"
)

// BenchmarkPlacements measures how fast tasks can be launched on offers.
func BenchmarkPlacements(b *testing.B) {
	const agents = 80
	m := New(cluster.Config{MasterID: "m", OfferTimeout: -1, FrameworkRate: Rate{QPS: -1}}, nil)
	now := epoch
	var pending []Input
	var offers []*mesos.Offer
	run := func(in Input) {
		pending = append(pending, in)
		for len(pending) > 0 {
			in := pending[0]
			pending = pending[1:]
			for _, e := range m.Step(now, in) {
				switch e := e.(type) {
				case cluster.Propose:
					if err := m.Registry.Clone().Apply(e.Op); err != nil {
						b.Fatal(err)
					}
					pending = append(pending, Committed{Op: e.Op})
				case cluster.ToGateway:
					offers = append(offers, e.Message.GetEvent().GetEvent().GetOffers().GetOffers()...)
				}
			}
		}
	}
	run(Start{})
	run(GatewayConnected{Link: 1})
	run(FromGateway{1, &protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Subscribe{Subscribe: &protocol.Subscribe{
		SessionId: new("s"), Call: &scheduler.Call{Type: scheduler.Call_SUBSCRIBE.Enum(), Subscribe: &scheduler.Call_Subscribe{
			FrameworkInfo: &mesos.FrameworkInfo{User: new("u"), Name: new("n")}}},
	}}}})
	total, _ := resource.Parse("cpus:64000000;mem:488000000000")
	for i := range agents {
		l := cluster.Link(i + 10)
		run(AgentConnected{Link: l})
		run(FromAgent{l, &protocol.AgentToMaster{Message: &protocol.AgentToMaster_Register{Register: &protocol.Register{
			Agent: &mesos.AgentInfo{Hostname: new(fmt.Sprint("h", i)), Resources: total.Proto()}}}}})
	}
	run(Tick{})
	each, _ := resource.Parse("cpus:0.07;mem:400")
	res := each.Proto()
	none := &mesos.Filters{RefuseSeconds: proto.Float64(0)}
	n := 0
	b.ResetTimer()
	for n < b.N {
		if len(offers) == 0 {
			now = now.Add(time.Second)
			run(Tick{})
			continue
		}
		o := offers[0]
		offers = offers[1:]
		launch := &mesos.Offer_Operation_Launch{}
		for range 100 {
			n++
			launch.TaskInfos = append(launch.TaskInfos, &mesos.TaskInfo{Name: new("t"), TaskId: cluster.TaskID(fmt.Sprint(n)), AgentId: o.GetAgentId(),
				Resources: res, Command: &mesos.CommandInfo{Value: new("true")}})
		}
		run(FromGateway{1, &protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Call{Call: &protocol.Call{
			CallId: new(uint64(n)), SessionId: new("s"), Call: &scheduler.Call{
				FrameworkId: cluster.FrameworkID("m-0000"), Type: scheduler.Call_ACCEPT.Enum(), Accept: &scheduler.Call_Accept{
					OfferIds: []*mesos.OfferID{o.GetId()}, Filters: none,
					Operations: []*mesos.Offer_Operation{{Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: launch}}},
			}}}}})
	}
	b.ReportMetric(float64(n)/b.Elapsed().Seconds(), "placements/s")
}
