package offers

import (
	"muster/offers/allocator"
	"muster/offers/cluster"
	"muster/offers/mesos"
	"muster/offers/resource"
	"muster/offers/validate"
)

// setRequests replaces a framework's resource requests. It ignores an invalid list.
func (m *Master) setRequests(f *cluster.Framework, list []*mesos.Request) {
	if validate.Requests(list) != nil {
		// A gateway can announce requests that an earlier leader accepted but that this leader rejects.
		return
	}
	requests := make([]allocator.Request, len(list))
	for i, r := range list {
		requests[i] = allocator.Request{Agent: r.GetAgentId().GetValue(), Resources: resource.Of(r.GetResources()...)}
	}
	f.Requests = list
	m.Allocator.Request(m.Now, f.ID, requests)
}

// reapplyRequests passes a framework's requests to the allocator again, so that they cover roles that were added or
// revived since.
func (m *Master) reapplyRequests(f *cluster.Framework) {
	if len(f.Requests) > 0 {
		m.setRequests(f, f.Requests)
	}
}
