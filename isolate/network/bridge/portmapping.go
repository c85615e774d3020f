package bridge

import (
	"fmt"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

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
	for _, p := range l.Ports {
		if p.Protocol != "udp" {
			continue
		}
		filter := &netlink.ConntrackFilter{}
		err := filter.AddProtocol(unix.IPPROTO_UDP)
		if err == nil {
			err = filter.AddPort(netlink.ConntrackOrigDstPort, p.Host)
		}
		if err == nil {
			_, err = netlink.ConntrackDeleteFilters(netlink.ConntrackTable, unix.AF_INET, filter)
		}
		if err != nil {
			return fmt.Errorf("delete conntrack entries of port %s: %w", p, err)
		}
	}
	return nil
}
