package network

import (
	"net/netip"

	"muster/offers/mesos"
)

// Precheck reports why this step would reject a container's DNS and host parameters on any node. It does no I/O.
func Precheck(c *mesos.ContainerInfo) error {
	if _, err := dnsParameters(c); err != nil {
		return err
	}
	_, err := extraHosts(c, netip.IPv4Unspecified())
	return err
}
