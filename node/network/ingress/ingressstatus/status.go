package ingressstatus

import (
	"muster/node/network/companion/status"
	"muster/node/network/ingress/certs"
)

// Status describes the ingress of one node.
type Status struct {
	Process      status.Status      `json:"process"`
	Ports        []uint16           `json:"ports"` // the ports that the proxy listens on
	Certificates []certs.HostStatus `json:"certificates"`
	Problems     []string           `json:"problems,omitempty"`
}
