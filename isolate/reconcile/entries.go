package reconcile

// Name identifies an entry in logs, problems and the manual.
type Name string

// The names of the entries.
const (
	EtcFiles        Name = "etc-files"        // hosts, hostname and resolv.conf of tasks
	HiddenPaths     Name = "hidden-paths"     // the mounts that hide the node's keys from those tasks
	NamespaceMounts Name = "namespace-mounts" // the mounts of the containers' network namespaces
	TaskCgroups     Name = "task-cgroups"     // the cgroups that limit and identify tasks
	AppArmor        Name = "apparmor"         // the profile that keeps the host's profiles out of containers
	BridgeRules     Name = "bridge-rules"     // the nftables table for host ports and outgoing connections
	LinkRules       Name = "link-rules"       // the nftables table that binds containers to their addresses
	LocalNetworks   Name = "local-networks"   // the machine's own networks, which must not overlap the cluster's
	ClusterRules    Name = "cluster-rules"    // the nftables table for virtual IPs and allowFrom
	TunnelDevice    Name = "tunnel-device"
	TunnelAddress   Name = "tunnel-address"
	TunnelRoutes    Name = "tunnel-routes"
	RoutingPolicy   Name = "routing-policy" // other programs' routing rules, which must not bypass the tunnel
	BridgeDevice    Name = "bridge-device"
	BridgeSysctls   Name = "bridge-sysctls"
	BridgeAddresses Name = "bridge-addresses"
	ContainerLinks  Name = "container-links" // the veth pairs
	ContainerRoutes Name = "container-routes"
	ContainerMTU    Name = "container-mtu"
	Forwarding      Name = "forwarding"
	IPv6            Name = "ipv6"     // the IPv6 counterparts of the rules, routes and sysctls
	Firewall        Name = "firewall" // other programs' packet filters

	DockerRules       Name = "docker-rules"        // the exception from Docker's firewall, with iptables-nft
	DockerLegacyRules Name = "docker-legacy-rules" // the same with iptables-legacy
)

// Events is a set of reasons to check an entry.
type Events uint8

// The sources of events.
const (
	Network  Events = 1 << iota // a device, address, route, routing rule or forwarding sysctl has changed
	Nftables                    // the ruleset has changed
	Files                       // a watched file was created, replaced or removed
	Poll                        // for changes that the kernel does not report; see pollInterval and Loop.Verify
	FastPoll                    // like Poll, for cheap checks of changes that interrupt traffic
	// NetworkIPv6 is separate from Network, because each router advertisement causes it.
	NetworkIPv6

	allEvents = Network | Nftables | Files | Poll | FastPoll | NetworkIPv6
)

// Entry is a part of the machine's state that tasks depend on.
type Entry struct {
	Name   Name
	Events Events
	Remedy string // what the operator should do about a Fault
}

const (
	remedyDevices = "configure the machine's network manager to leave the interfaces muster* and their routes alone"
	remedyRules   = "configure the machine's firewall to leave the nftables tables muster* alone"
	remedyDocker  = "install the package iptables, and let no other program remove muster's rules from DOCKER-USER; " +
		"or turn off docker_user_rules"
	remedyRestart = "restart the task, for example with `muster service restart`"
)

// Entries lists everything that tasks depend on, in the order of repair. Packet filters come before masquerading
// and the devices that they protect, and devices before their addresses and routes.
var Entries = []Entry{
	{EtcFiles, Files | Poll, "create the file on the machine if it is missing; otherwise " + remedyRestart},
	{HiddenPaths, Files | Poll, remedyRestart},
	{NamespaceMounts, Poll, remedyRestart},
	{TaskCgroups, Poll, remedyRestart + "; if this recurs, stop the program that changes muster's cgroups"},
	{AppArmor, Poll, "install the package that has apparmor_parser (apparmor, or apparmor-parser on SUSE); then " +
		remedyRestart},
	{LinkRules, Nftables, remedyRules},
	{LocalNetworks, Network, "see the daemon's log"},
	{ClusterRules, Nftables, remedyRules},
	{BridgeRules, Nftables, remedyRules},
	{TunnelDevice, Network, remedyDevices},
	{TunnelAddress, Network, remedyDevices},
	{TunnelRoutes, Network, remedyDevices},
	{RoutingPolicy, Network, "exclude them from the VPN, or delete the rule that `ip rule` lists for that table"},
	{BridgeDevice, Network, remedyDevices},
	{BridgeSysctls, Network | Poll | FastPoll, "exclude the interfaces muster* from that setting in /etc/sysctl.d"},
	{BridgeAddresses, Network, remedyDevices},
	{ContainerLinks, Network, remedyDevices},
	{ContainerRoutes, Network, remedyDevices},
	{ContainerMTU, Network, remedyDevices},
	{Forwarding, Network, "remove that setting from /etc/sysctl.d, or from the program that applies it"},
	{IPv6, Network | NetworkIPv6 | Nftables | Poll, "stop the program that changes it, or turn off container_ipv6"},
	{DockerRules, Network | Nftables, remedyDocker},
	{DockerLegacyRules, Network | Poll | FastPoll, remedyDocker},
	// muster changes no other firewall. The check only decides how ports are forwarded; the node's status has the remedies.
	// Legacy iptables reports no changes.
	{Name: Firewall, Events: Nftables | Poll | FastPoll},
}
