package offers

import (
	"muster/offers/allocator"
	"muster/offers/cluster"
	"muster/offers/mesos"
	"muster/offers/resource"
	"muster/offers/validate"
)

// demand replaces what a framework asked for by requests that are valid.
func (m *Master) demand(f *cluster.Framework, list []*mesos.Request) {
	if validate.Requests(list) != nil {
		return // a gateway announces what an earlier leader took and this one does not
	}
	requests := make([]allocator.Request, len(list))
	for i, r := range list {
		requests[i] = allocator.Request{Agent: r.GetAgentId().GetValue(), Resources: resource.Of(r.GetResources()...)}
	}
	f.Requests = list
	m.Allocator.Request(m.Now, f.ID, requests)
}

// demandAgain holds what a framework asked for against roles that it has come to, or
// wants offers of again, since.
func (m *Master) demandAgain(f *cluster.Framework) {
	if len(f.Requests) > 0 {
		m.demand(f, f.Requests)
	}
}
