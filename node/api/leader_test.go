package api_test

import (
	"sync"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
)

// uplink records the messages that a gateway sends to the leader.
type uplink struct {
	mu   sync.Mutex
	sent []*protocol.GatewayToMaster
	// answer, if set, is called in a new goroutine for each message.
	answer func(*protocol.GatewayToMaster)
}

func (u *uplink) Send(m *protocol.GatewayToMaster) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.sent = append(u.sent, m)
	if u.answer != nil {
		go u.answer(m)
	}
	return nil
}

// take returns the messages sent since the last call.
func (u *uplink) take() []*protocol.GatewayToMaster {
	u.mu.Lock()
	defer u.mu.Unlock()
	sent := u.sent
	u.sent = nil
	return sent
}

func frameworkID(id string) *mesos.FrameworkID { return &mesos.FrameworkID{Value: &id} }

func subscribeCall() *scheduler.Call {
	return &scheduler.Call{Type: scheduler.Call_SUBSCRIBE.Enum(), Subscribe: &scheduler.Call_Subscribe{FrameworkInfo: &mesos.FrameworkInfo{
		User: new("u"), Name: new("n"), Roles: []string{"a"},
		Capabilities: []*mesos.FrameworkInfo_Capability{{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE.Enum()}},
	}}}
}
