package enforcer

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"muster/node/frameworks/kubernetes/object"
)

// quarantinePeriod is how long other nodes may take to notice that an address has left the peer sets. It includes
// replacing a watch whose connection is dead.
const quarantinePeriod = time.Minute

var errQuarantined = errors.New("policies may still apply to its previous pod; the next attempt gets another address")

// releasedAddress is an address that other nodes may still attribute to an earlier pod.
type releasedAddress struct {
	pod        object.Ref // zero if it ran before this node started
	unlistedAt time.Time  // when the address left the peer sets; set once, so that no other node can prolong the wait
}

// updateQuarantine compares the released addresses with e.allPods. At first, every listed address that is not in use on
// this node counts as released.
func (e *Enforcer) updateQuarantine() {
	if e.released == nil {
		e.released = map[netip.Addr]*releasedAddress{}
		for _, pod := range e.allPods {
			if s := e.sandboxes[pod.Addr()]; s == nil || !s.admitted || s.detached {
				e.released[pod.Addr()] = &releasedAddress{}
			}
		}
	}
	for address, r := range e.released {
		if _, listed := slices.BinarySearchFunc(e.allPods, netip.AddrPortFrom(address, 0), netip.AddrPort.Compare); listed {
			continue
		}
		if r.unlistedAt.IsZero() {
			r.unlistedAt = time.Now()
		}
		if time.Since(r.unlistedAt) >= e.quarantinePeriod {
			delete(e.released, address)
		}
	}
}

// checkQuarantine returns an error if a pod could inherit the access of another pod that had its address.
func (e *Enforcer) checkQuarantine(address netip.Addr, s *sandbox) error {
	policies := e.policies.Snapshot() // may be newer than the last sync
	switch r := e.released[address]; {
	case !policies.Listed, (e.peers != nil || len(policies.Objects) > 0) && e.released == nil:
		return errors.New("the node has not received the addresses that policies allow yet")
	case r == nil, r.pod == s.ref:
		return nil
	case r.pod == object.Ref{} && s.pod != nil && s.pod.Status.PodIP == address.String():
		return nil
	}
	return fmt.Errorf("address %s: %w", address, errQuarantined)
}
