package translate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"muster/cmd/muster/compose/allow"
)

// This file translates the keys that refer to "the host", which is the container's node.

// takeHostAccess translates the keys for the node's processes and GPUs.
func (s *service) takeHostAccess() {
	takeIf(&s.config.Ipc, "private", "shareable") // a service that joins the latter is reported
	if c := s.config; c.Pid == "host" {
		s.parameter("pid", take(&c.Pid))
		s.require("pid", allow.Need{Setting: allow.HostPIDs, Value: "off"},
			"the service starts only on nodes whose setting %s is off", allow.HostPIDs)
	}
	if s.GPUs = s.takeGPUs(); s.GPUs > 0 {
		s.fields["gpus"] = s.GPUs
		s.parameter("gpus", "all")
	}
}

// takeGPUs returns the number of GPUs that the service requests.
func (s *service) takeGPUs() (count int) {
	var abilities []string
	add := func(key string, r *types.DeviceRequest) {
		capabilities, ids, requested := take(&r.Capabilities), take(&r.IDs), int(take(&r.Count))
		driver := take(&r.Driver)
		if key != "gpus" && driver != "nvidia" && !slices.Contains(capabilities, "gpu") {
			s.failAt(key, "only GPUs can be reserved: add `capabilities: [gpu]`, or list the device in devices")
		}
		if len(ids) > 0 {
			s.warnAt(key, "muster chooses the GPUs: replace device_ids with count")
		} else if requested <= 0 {
			s.noteAt(key, "each container gets one GPU instead of all: set count for more")
		}
		count += max(len(ids), requested, 1)
		for _, name := range capabilities {
			if slices.Contains([]string{"compute", "compat32", "graphics", "utility", "video", "display"}, name) {
				abilities = appendNew(abilities, name)
			}
		}
	}
	c := s.config
	for i := range c.Gpus {
		add("gpus", &c.Gpus[i])
	}
	if reserved := c.Deploy.Resources.Reservations; reserved != nil {
		for i := range reserved.Devices {
			add("deploy.resources.reservations.devices", &reserved.Devices[i])
		}
	}
	if c.Runtime == "nvidia" {
		c.Runtime, count = "", max(count, 1)
	}
	if abilities != nil {
		s.parameter("env", "NVIDIA_DRIVER_CAPABILITIES="+strings.Join(abilities, ","))
	}
	return count
}

// hostGatewayUsers returns the services that meet through their host: those that call it by a name for host-gateway,
// and those that listen in its network. The latter need no pinning if they run on every node.
func (t *translator) hostGatewayUsers() [][]*service {
	var clients, servers []*service
	for _, s := range t.services {
		if s.config.NetworkMode == "host" && s.Kind == Service && !s.global {
			servers = append(servers, s)
		} else if s.callsHostGateway() {
			clients = append(clients, s)
		}
	}
	hasServer := slices.ContainsFunc(t.services, func(s *service) bool { return s.config.NetworkMode == "host" })
	for _, s := range clients {
		s.CallsHostServer = !hasServer && !s.global
	}
	if clients == nil || servers == nil {
		return nil
	}
	users := slices.Concat(clients, servers)
	if slices.ContainsFunc(clients, func(s *service) bool { return s.global }) ||
		slices.ContainsFunc(servers, (*service).several) || placementsDiffer(users) {
		clients[0].warnAt("extra_hosts", "host-gateway is the container's own node, where %s may not run: give the "+
			"services the same node.hostname constraint, or make %[1]s global", servers[0].Name)
		return nil
	}
	clients[0].noteAt("extra_hosts", "the users of host-gateway and of the host network run on one node")
	for _, s := range users { // like the users of a host path, they must not move without each other
		s.addToLabel(HostPathsLabel, "host-gateway")
	}
	return [][]*service{users}
}

func (s *service) callsHostGateway() bool {
	return slices.ContainsFunc(s.config.ExtraHosts.AsList("="), func(entry string) bool {
		return strings.HasSuffix(entry, "=host-gateway")
	})
}

// placementsDiffer reports whether the file may have put the services on different nodes.
func placementsDiffer(services []*service) bool {
	var distinct []string
	for _, s := range services {
		own := strings.Join(s.config.Deploy.Placement.Constraints, "\n")
		if s.extra["constraints"] != nil || s.extra["pools"] != nil {
			own += fmt.Sprint(s.extra["constraints"], s.extra["pools"])
		}
		if own != "" {
			distinct = appendNew(distinct, own)
		}
	}
	return len(distinct) > 1
}

// checkNetworkDriver rejects a network that would give its containers addresses in the node's LAN.
func (t *translator) checkNetworkDriver(name string, n *types.NetworkConfig) {
	joins := func(s *service) bool { return slices.Contains(s.networks, name) }
	if (n.Driver == "macvlan" || n.Driver == "ipvlan") && slices.ContainsFunc(t.services, joins) {
		t.fail("networks."+name+".driver", "%s is not supported, so the containers would have no address in the LAN: "+
			"use `network_mode: host`, or publish their ports", take(&n.Driver))
	}
}
