package diagnose

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strconv"

	"muster/node/netmap"
)

// Names of the steps that are specific to checking a service.
const (
	checkName     = "name"
	checkBackends = "backends"
	checkAllowed  = "allowFrom"
	checkNetworks = "networks"
	checkConnect  = "connect"
)

const fixOutsideBackend = "only its own site reaches a task on a node outside the cluster network, " +
	"and only at a host port; `muster network` shows why the node is outside"

// ServiceCheck describes a connectivity check from a node to a service.
type ServiceCheck struct {
	From    Node
	Client  string // name of the client service on the source node; if empty, any task on that node
	Service string // the name of the service in the map
	Port    uint16 // TCP port of the virtual IP; 0 selects the service's first declared port
}

// CheckService checks the connectivity from a node to a service. This includes the path to a node that runs one of the
// service's backends.
func CheckService(ctx context.Context, cluster Cluster, request ServiceCheck) Result {
	c := &serviceChecker{cluster: cluster, ServiceCheck: request}
	c.run(ctx)
	return c.Result
}

type serviceChecker struct {
	checker
	ServiceCheck
	status  *Status   // of From
	all     []Service // all services in the source node's network map
	service *Service
}

func (c *serviceChecker) run(ctx context.Context) bool {
	if c.status = c.source(ctx, c.From, NoPeers); c.status == nil {
		return false
	}
	if !c.adopt(checkMap, c.status) || !c.adopt(checkRules, c.status) || !c.adopt(checkMachine, c.status) ||
		!c.find(ctx) {
		return false
	}
	c.Port = cmp.Or(c.Port, c.service.firstTCPPort())
	query := url.Values{"service": {c.Service}}
	if c.Port != 0 && c.nodeMayConnect() {
		query.Set("port", strconv.Itoa(int(c.Port)))
	}
	probe, err := c.cluster.Probe(ctx, c.From.ID, query)
	if err != nil {
		return c.fail(checkName, fixProbe, "failed to send a query: %v", err)
	}
	return c.name(probe) && c.backends() && c.sharesNetwork() && c.allowed() && c.backendNode(ctx, probe) &&
		c.connect(probe)
}

func (c *serviceChecker) find(ctx context.Context) bool {
	var err error
	if c.all, err = c.cluster.Services(ctx, c.From.ID); err != nil {
		return c.fail(checkName, fixDaemon, "%v", err)
	}
	i := slices.IndexFunc(c.all, func(s Service) bool { return s.Name == c.Service })
	if i < 0 {
		return c.fail(checkName, "see `muster network services` and `muster node list`; `muster doctor` lists ignored VIP labels",
			"%s is not in the map of %s", c.Service, c.From.Name)
	}
	c.service = &c.all[i]
	return c.visible(c.status, netip.PrefixFrom(c.service.VIP, c.service.VIP.BitLen()))
}

func (c *serviceChecker) name(probe *Probe) bool {
	switch {
	case probe.Lookup == nil: // no DNS lookup was made, because the service was given as an IP address
		return true
	case probe.Lookup.Error != "":
		return c.fail(checkName, "run `muster doctor` on "+c.From.Name+", and check its setting dns",
			"%s does not resolve on %s: %s", c.Service, c.From.Name, probe.Lookup.Error)
	}
	return c.pass(checkName, "%s resolves to %s on %s", c.Service, c.service.VIP, c.From.Name)
}

func (c *serviceChecker) backends() bool {
	s := c.service
	fix := "start a task that has this VIP label, and check its health with `muster task list`"
	if s.ID != "" {
		fix = "`muster service show " + s.ID + "` shows the state and the health of the instances"
	}
	outside, portless := 0, 0 // ready backends outside the cluster network; portless counts those without a host port
	for _, b := range s.Backends {
		if b.State == netmap.Ready && b.NodeName == "" {
			if outside++; len(b.Ports) == 0 {
				portless++
			}
		}
	}
	switch {
	case s.Ready == 0:
		return c.fail(checkBackends, fix, "0 of %d are ready", len(s.Backends))
	case !slices.ContainsFunc(s.Backends, func(b Backend) bool { return b.State == netmap.Ready && !b.Excluded }):
		return c.fail(checkBackends, fix, "the service's locality excludes all ready ones for clients on %s", c.From.Name)
	case portless == s.Ready:
		return c.fail(checkBackends, fixOutsideBackend, "the ready ones are outside the network and have no host port")
	case c.Port != 0 && len(s.targets(c.Port)) == 0:
		return c.fail(checkBackends, "use one of the declared ports: "+cmp.Or(list(s.Ports), "none"),
			"no ready backend has TCP port %d", c.Port)
	case outside > 0:
		return c.warn(checkBackends, fixOutsideBackend, "%d of %d are ready, %d of them outside the network",
			s.Ready, len(s.Backends), outside)
	}
	return c.pass(checkBackends, "%d of %d are ready", s.Ready, len(s.Backends))
}

// clients returns the services that run on the source node and are allowed to connect. shared reports whether any of
// their tasks connects from the node's address.
func (c *serviceChecker) clients() (admitted []*Service, shared bool) {
	for i := range c.all {
		s := &c.all[i]
		here := slices.DeleteFunc(slices.Clone(s.Backends), func(b Backend) bool { return b.Node != c.From.ID })
		if len(here) > 0 && c.service.admits(s) {
			admitted = append(admitted, s)
			shared = shared || slices.ContainsFunc(here, func(b Backend) bool { return b.Address == c.status.Address })
		}
	}
	return admitted, shared
}

// nodeMayConnect reports whether allowFrom admits the daemon's own connections, which come from the node's address.
func (c *serviceChecker) nodeMayConnect() bool {
	_, shared := c.clients()
	remote := slices.ContainsFunc(c.service.Backends, func(b Backend) bool { return b.Node != c.From.ID })
	return len(c.service.AllowFrom) == 0 || shared || !remote || c.status.Ingress != nil && len(c.service.Routes) > 0
}

// sharesNetwork fails if Compose networks separate the client from the service. Otherwise it adds no step.
func (c *serviceChecker) sharesNetwork() bool {
	for _, client := range c.all {
		if client.Name != c.Client {
			continue
		}
		switch s := c.service; {
		case client.Compose.SeparatedFrom(s.Compose):
			return c.fail(checkNetworks, "add a common network to both services in the Compose file",
				"%s is in %s, but %s is in %s", s.ID, list(s.Compose.Networks), client.ID, list(client.Compose.Networks))
		case s.Compose.Excludes(client.Compose):
			return c.fail(checkNetworks, "add a common network to both services, or set allowFrom in x-muster",
				"%s is only in internal networks, and %s is in none of them", s.ID, client.ID)
		case client.Compose.Enclosed() && (s.Compose == nil || len(s.Compose.SharedNetworks(client.Compose)) == 0):
			return c.fail(checkNetworks, "add a network that is not internal to "+client.ID,
				"%s is only in internal networks, and %s is in none of them", client.ID, s.ID)
		}
	}
	return true
}

func (c *serviceChecker) allowed() bool {
	s := c.service
	if len(s.AllowFrom) == 0 {
		return c.pass(checkAllowed, "every task may connect")
	}
	admitted, _ := c.clients()
	var ids []string
	for _, client := range admitted {
		if c.Client == "" || c.Client == client.Name {
			ids = append(ids, client.ID)
		}
	}
	switch {
	case len(ids) > 0:
		return c.pass(checkAllowed, "%s on %s may connect", list(ids), c.From.Name)
	case c.Client == "" && c.status.Ingress != nil && len(s.Routes) > 0:
		return c.pass(checkAllowed, "the ingress proxy on %s may connect", c.From.Name)
	}
	remedy := fmt.Sprintf("set allowFrom of %s to %s and the client's service or group", s.ID, list(s.AllowFrom))
	return c.fail(checkAllowed, remedy,
		"%s admits only %s, which excludes %s", s.ID, list(s.AllowFrom), cmp.Or(c.Client, "every task on "+c.From.Name))
}

// backendNode checks the connectivity to the node of one backend. It prefers a backend that did not accept a
// connection. Otherwise it picks the first backend on a remote node.
func (c *serviceChecker) backendNode(ctx context.Context, probe *Probe) bool {
	var candidates []Node
	for _, b := range probe.Backends {
		if b.Error != "" {
			candidates = append(candidates, Node{b.Node, b.NodeName})
		}
	}
	for _, b := range c.service.Backends {
		if b.State == netmap.Ready && !b.Excluded {
			candidates = append(candidates, Node{b.Node, b.NodeName})
		}
	}
	i := slices.IndexFunc(candidates, func(n Node) bool { return n.ID != c.From.ID && n.Name != "" })
	if i < 0 {
		return c.adopt(checkFirewall, c.status)
	}
	return c.nodes(ctx, c.From, candidates[i])
}

func (c *serviceChecker) connect(probe *Probe) bool {
	switch {
	case c.Port == 0:
		return c.warn(checkConnect, "name a port, as in "+c.Service+":80, or see `muster doctor`",
			"not tried: the service declares no TCP port, or its instances have no cluster address")
	case probe.VIP == nil:
		return c.warn(checkConnect, "connect from the client with `muster task exec`",
			"not tried: allowFrom admits the client's containers, but not the daemon of %s", c.From.Name)
	}
	for _, b := range probe.Backends {
		fix := "make the task listen on this port on all addresses (0.0.0.0), and give it a health check"
		if b.NodeName == "" {
			fix = fixOutsideBackend
		} else if b.Error == noResponse {
			fix = "check that the firewall of " + b.NodeName + " accepts packets from and to the interfaces muster*"
		}
		if b.Error != "" {
			return c.fail(checkConnect, fix, "task %s at %s: %s", b.Task, b.Address, b.Error)
		}
	}
	at := netip.AddrPortFrom(c.service.VIP, c.Port)
	if probe.VIP.Error != "" {
		return c.fail(checkConnect, "run `muster doctor` on "+c.From.Name,
			"the backends accept connections, but the virtual IP %s does not: %s", at, probe.VIP.Error)
	}
	return c.pass(checkConnect, "%s accepted a TCP connection in %.1f ms", at, probe.VIP.Took)
}
