package exposed

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"muster/node/netmap/route"
)

// Store is the store of the replicated state that holds each Service under its Name. Snapshots omit the
// certificates, which include private keys, and the endpoints.
const Store = "kubernetes-services"

// Service is a Kubernetes Service that has a virtual IP.
type Service struct {
	Name    string   `json:"name"` // in the network map
	Cluster string   `json:"cluster"`
	Object  string   `json:"object"` // NAMESPACE/NAME
	Expose  []string `json:"expose"` // the cluster's setting when the record was written

	Published    []route.Published `json:"published,omitempty"`
	Routes       []route.Route     `json:"routes,omitempty"`
	Certificates map[string]string `json:"certificates,omitempty"` // PEM chain and private key, by host
	Endpoints    []Endpoint        `json:"endpoints,omitempty"`

	// Pools limits Published to the nodes of these pools, and those with a pod. If it is empty, all nodes are used.
	Pools []string `json:"pools,omitempty" since:"8,optional"`

	ClasslessIngresses []string `json:"classlessIngresses,omitempty"` // UIDs of the served Ingresses without a class

	// Path is set in a record that lists all pods of a group's namespace, so that allowFrom can admit them.
	Path string `json:"path,omitempty"`
}

// Endpoint is a pod behind a Service.
type Endpoint struct {
	Pod      string     `json:"pod"`
	Agent    string     `json:"agent"`
	Address  netip.Addr `json:"address"` // as reported by the kubelet, and not verified
	Ports    []Port     `json:"ports"`
	Draining bool       `json:"draining,omitempty"`
}

// Port maps a port of a Service to a port of a pod.
type Port struct {
	Protocol string `json:"protocol"` // tcp or udp
	Virtual  uint16 `json:"virtual"`
	Target   uint16 `json:"target"`
}

// Decode returns the readable entries of Store, sorted by name, and an error for the others.
func Decode(entries map[string][]byte) (all []Service, err error) {
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		var s Service
		if invalid := json.Unmarshal(entries[name], &s); invalid != nil {
			err = errors.Join(err, fmt.Errorf("decode the record of %s: %w", name, invalid))
			continue
		}
		all = append(all, s)
	}
	return all, err
}
