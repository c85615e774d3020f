package placement

import (
	"math"
	"math/rand/v2"
	"slices"

	"muster/node/netmap/exposed"
	"muster/offers/resource"
)

// AvoidNodePorts keeps dynamic host ports off the node ports of Kubernetes. It is only a preference, so that
// Kubernetes's users cannot keep a task from starting.
func (b *Batch) AvoidNodePorts(p Policy) {
	if p.KubernetesClaims == nil {
		return
	}
	var claims exposed.Claims // read only if a task needs a port
	isNodePort := func(port uint64) bool {
		if claims == nil && port != 0 {
			claims = p.KubernetesClaims()
		}
		return claims.NodePortOwner(uint16(port)) != ""
	}
	for _, o := range b.offers {
		o.isNodePort = isNodePort
	}
}

// choosePorts is like pickPorts for an offer that passed check, but avoids node ports while other ports are free.
func (o *Offer) choosePorts(free []resource.Range, want []int, preferred []uint64, random *rand.Rand) []uint64 {
	ports, _ := pickPorts(free, want, preferred, random)
	avoided := func(port uint64) bool { return o.isNodePort(port) && !slices.Contains(want, int(port)) }
	if o.isNodePort == nil || !slices.ContainsFunc(ports, avoided) {
		return ports
	}
	if others, short := pickPorts(withoutPorts(free, avoided), want, preferred, random); short == "" {
		return others
	}
	return ports
}

func withoutPorts(ranges []resource.Range, excluded func(uint64) bool) (out []resource.Range) {
	for _, r := range ranges {
		for port := r.Begin; port <= min(r.End, math.MaxUint16); port++ {
			switch last := len(out) - 1; {
			case excluded(port):
			case last >= 0 && out[last].End+1 == port:
				out[last].End = port
			default:
				out = append(out, resource.Range{Begin: port, End: port})
			}
		}
	}
	return out
}
