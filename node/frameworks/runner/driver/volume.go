package driver

import (
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// RequestVolume requests an offer of a persistent volume, in order to destroy it. The leader ignores the request unless
// the agent makes no offers because its disk is full.
func (d *Driver) RequestVolume(agent, role, id string) {
	volume := &mesos.Resource{
		Name: new("disk"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: new(1.0)},
		AllocationInfo: &mesos.Resource_AllocationInfo{Role: &role},
		Disk:           &mesos.Resource_DiskInfo{Persistence: &mesos.Resource_DiskInfo_Persistence{Id: &id}},
	}
	d.Call(&scheduler.Call{Type: scheduler.Call_DECLINE.Enum(), Decline: &scheduler.Call_Decline{
		Exchange: []*mesos.Request{{AgentId: &mesos.AgentID{Value: &agent}, Resources: []*mesos.Resource{volume}}},
	}})
}
