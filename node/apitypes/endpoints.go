package apitypes

// EndpointsPath serves Endpoints.
const EndpointsPath = "/muster/v1/endpoints"

// Endpoints lists the ways to reach the cluster, as far as one node knows them. It has only nodes that may vote. Each
// list of addresses has DNS names first, then the nodes that respond, and then those that are down.
type Endpoints struct {
	API   []string `json:"api"`   // host:port addresses for clients
	Mesh  []string `json:"mesh"`  // host:port addresses for nodes
	Names []string `json:"names"` // DNS names of the cluster, which belong to no single node
}
