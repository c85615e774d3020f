package nameserver

import (
	"net/netip"
	"slices"
)

const port = 53

var (
	// defaultAddress is a loopback address that no common resolver uses.
	defaultAddress = netip.AddrFrom4([4]byte{127, 0, 0, 153})
	localhost      = netip.AddrFrom4([4]byte{127, 0, 0, 1})
)

// Config configures a Server.
type Config struct {
	Address    netip.Addr // default listen address, for which a local resolver takes priority; may be invalid
	Explicit   netip.Addr // the address that the operator has set; may be invalid
	ResolvConf string     // the machine's resolv.conf

	AddressFile string   // stores the addresses that tasks were given; "" stores nothing
	Containers  []string // IDs of the containers that earlier daemons have started

	Dir            string         // the directory of the cluster network; it need not exist if ClusterNetwork is false
	ClusterNetwork bool           // the node takes part in the cluster network
	SharesNetwork  bool           // the node's tasks use the network of netmap.Map.SharedNode instead
	API            netip.AddrPort // address on which the node serves the cluster's API

	Steer func(port uint16) (Steering, error) // for SharePort; may be nil
}

// defaultAddresses returns the addresses to listen on without Explicit. The first is the name server address for tasks.
// The optional second address serves the machine's own programs.
func (c Config) defaultAddresses() (primary, secondary netip.Addr) {
	switch {
	case slices.Contains(nameServers(c.ResolvConf), c.Address): // it belongs to another resolver
		return defaultAddress, netip.Addr{}
	case c.Address == localhost:
		// Do not give tasks the address 127.0.0.1, because another resolver may take it over while the tasks are still
		// running.
		return defaultAddress, localhost
	}
	return c.Address, netip.Addr{}
}
