package bridge

import (
	"fmt"

	"golang.org/x/sys/unix"

	"muster/isolate/network/conntrack"
	"muster/isolate/network/nft"
)

// Port maps a host port to a container port.
type Port struct {
	Protocol  string // tcp or udp
	Host      uint16
	Container uint16
}

func (p Port) String() string { return fmt.Sprintf("%d/%s", p.Host, p.Protocol) }

// ProtocolNumber returns the IP protocol number of "tcp" or "udp".
func ProtocolNumber(protocol string) byte {
	if protocol == "udp" {
		return unix.IPPROTO_UDP
	}
	return unix.IPPROTO_TCP
}

// portKey returns the key of a host port in portMap.
func portKey(p Port) []byte { return nft.Key([]byte{ProtocolNumber(p.Protocol)}, nft.Port(p.Host)) }

// deleteUDPFlows deletes the conntrack entries for a lease's UDP host ports. It is called when the ports are mapped or
// unmapped. The kernel applies NAT rules only to the first packet of a flow, so a client that keeps sending would
// otherwise never see the change.
func deleteUDPFlows(l Lease) error {
	ports := map[uint16]bool{}
	for _, p := range l.Ports {
		if p.Protocol == "udp" {
			ports[p.Host] = true
		}
	}
	if len(ports) == 0 {
		return nil
	}
	err := conntrack.Delete(unix.IPPROTO_UDP, func(f conntrack.Flow) bool { return ports[f.Destination.Port()] })
	if err != nil {
		return fmt.Errorf("delete the flows to mapped UDP ports: %w", err)
	}
	return nil
}
