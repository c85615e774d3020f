package nodetest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/protocol"
)

// operator is a test client that repeatedly reserves one megabyte of disk through a random node. Each call uses a new
// role, so that its outcome can be checked.
type operator struct {
	c      *cluster
	random *rand.Rand

	mu       sync.Mutex
	answered map[string]int // status code by role; 0 means no response
}

func (o *operator) run(ctx context.Context) {
	var calls sync.WaitGroup
	defer calls.Wait()
	for i := 0; ctx.Err() == nil; i++ {
		pause(ctx, time.Duration(o.random.Int64N(int64(time.Second))))
		d, leader := o.c.nodes[o.random.IntN(len(o.c.nodes))].running(), o.c.leader()
		if d == nil || leader == nil {
			continue
		}
		if v := leader.view(); v != nil && len(v.Agents()) > 0 {
			agent := v.Agents()[o.random.IntN(len(v.Agents()))].GetAgentInfo().GetId()
			calls.Go(func() { o.reserve(d, agent, fmt.Sprint("role", i)) })
		}
	}
}

func (o *operator) reserve(d *daemon, agent *mesos.AgentID, role string) {
	o.mu.Lock()
	o.answered[role] = 0
	o.mu.Unlock()
	reply, err := d.gateway.OperatorCall(d.ctx, "", &protocol.Operate{Call: &master.Call{Type: master.Call_RESERVE_RESOURCES.Enum(), ReserveResources: &master.Call_ReserveResources{
		AgentId: agent, Resources: []*mesos.Resource{{
			Name: new("disk"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: proto.Float64(1)},
			Reservations: []*mesos.Resource_ReservationInfo{{Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: &role}},
		}},
	}}})
	if err == nil {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.answered[role] = reply.Code
	}
}

// check verifies that every reservation with a 202 response exists, and that none was applied twice.
func (o *operator) check(leader *daemon) {
	made := map[string]float64{}
	for _, a := range leader.view().Agents() {
		for _, r := range a.GetTotalResources() {
			made[r.LastReservation().GetRole()] += r.GetScalar().GetValue()
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for role, code := range o.answered {
		if n := made[role]; n > 1 || n == 0 && code/100 == 2 || n == 1 && code == 409 {
			o.c.truth.violation("I4: a reservation of 1 MB for %s got status %d, but %v MB are reserved", role, code, n)
		}
	}
}
