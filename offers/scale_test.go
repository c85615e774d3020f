package offers

import (
	"fmt"
	"testing"
	"time"

	"muster/offers/core/cluster"

	"google.golang.org/protobuf/proto"

	"muster/isolate/isolatetest/cputime"
	"muster/offers/mesos"
	"muster/offers/mesos/maintenance"
	"muster/offers/mesos/master"
	"muster/offers/mesos/quota"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
	"muster/offers/resource"
)

// TestClusterWideOperatorCallsScale guards against quadratic work in the leader. It schedules maintenance for every
// machine, sets quotas and weights for thousands of roles, and then disconnects the gateway.
//
// If the leader scanned all machines per framework, or all offers or frameworks per role, these calls would take 40
// times as long as the setup. Most of that time would be spent handling the disconnect.
func TestClusterWideOperatorCallsScale(t *testing.T) {
	const agents, frameworks = 3000, 3000
	m := New(cluster.Config{MasterID: "m"}, nil)
	var used time.Duration
	do := func(in Input) {
		for inputs := []Input{in}; len(inputs) > 0; inputs = inputs[1:] {
			var effects []cluster.Effect
			used += cputime.Of(func() { effects = m.Step(epoch, inputs[0]) })
			for _, e := range effects {
				switch e := e.(type) {
				case cluster.Propose:
					inputs = append(inputs, Committed{Op: e.Op})
				case cluster.ToGateway:
					if r := e.Message.GetReply(); r.GetCode() >= 300 {
						t.Fatal(r)
					}
				}
			}
		}
	}
	do(Start{})
	do(GatewayConnected{Link: 0})
	for i := range frameworks {
		do(FromGateway{0, &protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Subscribe{Subscribe: &protocol.Subscribe{
			SessionId: new(fmt.Sprint("s", i)), Call: &scheduler.Call{Type: scheduler.Call_SUBSCRIBE.Enum(), Subscribe: &scheduler.Call_Subscribe{
				FrameworkInfo: &mesos.FrameworkInfo{User: new("u"), Name: new("n"), Role: new(fmt.Sprint("r", i))}}},
		}}}})
	}
	cpus, err := resource.Parse("cpus:8")
	if err != nil {
		t.Fatal(err)
	}
	window := &maintenance.Window{Unavailability: &mesos.Unavailability{Start: &mesos.TimeInfo{Nanoseconds: proto.Int64(1)}}}
	for i := range agents {
		host := new(fmt.Sprint("h", i))
		window.MachineIds = append(window.MachineIds, &mesos.MachineID{Hostname: host})
		do(AgentConnected{Link: cluster.Link(1 + i)})
		do(FromAgent{cluster.Link(1 + i), &protocol.AgentToMaster{Message: &protocol.AgentToMaster_Register{Register: &protocol.Register{
			Agent: &mesos.AgentInfo{Hostname: host, Resources: cpus.Proto()}}}}})
	}
	do(Tick{})
	weights, quotas := &master.Call_UpdateWeights{}, &master.Call_UpdateQuota{}
	for i := range frameworks {
		weights.WeightInfos = append(weights.WeightInfos, &mesos.WeightInfo{Role: new(fmt.Sprint("w", i)), Weight: proto.Float64(2)})
		quotas.QuotaConfigs = append(quotas.QuotaConfigs, &quota.QuotaConfig{
			Role: new(fmt.Sprint("r", i)), Limits: map[string]*mesos.Value_Scalar{"cpus": {Value: proto.Float64(1000)}}})
	}
	schedule := &master.Call_UpdateMaintenanceSchedule{Schedule: &maintenance.Schedule{Windows: []*maintenance.Window{window}}}

	enter := used
	for _, call := range []*master.Call{
		{Type: master.Call_UPDATE_WEIGHTS.Enum(), UpdateWeights: weights},
		{Type: master.Call_UPDATE_QUOTA.Enum(), UpdateQuota: quotas},
		{Type: master.Call_UPDATE_MAINTENANCE_SCHEDULE.Enum(), UpdateMaintenanceSchedule: schedule},
	} {
		do(FromGateway{0, &protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Operate{Operate: &protocol.Operate{Call: call}}}})
	}
	do(Tick{})
	if len(m.InverseOffers.Open) != agents {
		t.Errorf("got %d inverse offers, want one per agent", len(m.InverseOffers.Open))
	}
	do(GatewayDisconnected{Link: 0})
	took := used - enter
	t.Logf("setup took %v, and the operator calls took %v", enter, took)
	if took > 10*enter {
		t.Errorf("setup took %v and the operator calls %v, want the calls to take at most 10 times as long",
			enter, took)
	}
}
