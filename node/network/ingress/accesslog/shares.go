package accesslog

import (
	"slices"

	"muster/node/netmap"
)

// budget limits a resource that the logs of a node share, in bytes.
type budget struct{ node, service int64 }

var (
	diskBudget   = budget{node: 1 << 30, service: 100 << 20}
	memoryBudget = budget{node: 64 << 20, service: 4 << 20} // for the lines that wait for the next batch
)

// divide returns the share of each service, by ID. Teams get equal parts, and so do the services of a team. The
// services outside all teams count as one team. Shares do not depend on traffic, so no log can displace another.
func (b budget) divide(services []*netmap.Service) map[string]int64 {
	sizes := map[string]int64{}
	for _, s := range services {
		sizes[s.Team]++
	}
	shares := make(map[string]int64, len(services))
	for _, s := range services {
		shares[s.ID] = min(b.service, b.node/int64(len(sizes))/sizes[s.Team])
	}
	return shares
}

// isLogged reports whether a service has a route with an access log. A Kubernetes Service has no ID by which a user
// could read one.
func isLogged(s *netmap.Service) bool {
	hasLog := func(r netmap.Route) bool { return r.Listen == 0 && !r.NoAccessLog }
	return s.ID != "" && slices.ContainsFunc(s.Routes, hasLog)
}
