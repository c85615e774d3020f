package dns

import (
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"muster/node/netmap"
	"muster/node/netmap/dnsname"
	"muster/node/network/dns/record"
	"muster/offers/extension/generation"
	"muster/offers/mesos"
	"muster/offers/tenant"
	"muster/offers/view"
)

// Cluster is the state from which records are built.
type Cluster struct {
	View         *view.View
	AwaitedTasks []*mesos.Task           // tasks of agents that have not re-registered with a new leader yet
	Machines     []Machine               // nodes that are alive
	Down         []Machine               // unresponsive nodes, whose tasks may still be running
	Hostnames    map[string][]netip.Addr // addresses of the frameworks' hostnames
	NameServer   netip.Addr              // address at which this node serves DNS
	Omitted      int                     // number of nodes that are in neither Machines nor Down
}

// ClusterOfMachines returns a Cluster without agents, frameworks and tasks.
func ClusterOfMachines(alive, down []Machine, omitted int) Cluster {
	return Cluster{View: view.New(), Machines: alive, Down: down, Omitted: omitted}
}

// size returns the number of nodes that may send queries.
func (c Cluster) size() int { return len(c.Machines) + c.Omitted }

// awaitedRunLength is the number of awaited tasks in one run.
const awaitedRunLength = 64

// taskRuns iterates over the frameworks and their tasks, in runs like those of view.View.TaskRuns.
func (c Cluster) taskRuns(yield func(*mesos.FrameworkInfo, [][]*mesos.Task) bool) {
	awaited := map[string][]*mesos.Task{}
	for _, t := range c.AwaitedTasks {
		id := t.GetFrameworkId().GetValue()
		awaited[id] = append(awaited[id], t)
	}
	for _, f := range c.View.Frameworks() {
		id := f.GetFrameworkInfo().GetId().GetValue()
		runs := slices.Collect(c.View.TaskRuns(id))
		runs = slices.AppendSeq(runs, slices.Chunk(awaited[id], awaitedRunLength))
		if !yield(f.GetFrameworkInfo(), runs) {
			return
		}
	}
}

// isRecovering reports whether some agents have not re-registered with a new leader yet. The records may then lack the
// tasks of those agents.
func (c Cluster) isRecovering() bool { return len(c.View.RecoveredAgents()) > 0 }

// Machine is a node of the cluster.
type Machine struct {
	Node       netmap.NodeID
	Agent      string         // the node's agent ID; "" if it has no agent
	Address    netip.Addr     // address at which other machines reach the node
	API        netip.AddrPort // address of the cluster's API
	Closed     bool           // the API does not accept connections from other machines
	IsLeader   bool
	NeverVotes bool // the node is a worker or gateway and cannot become the leader
	Local      bool // this is the local node
	Confined   bool // the addresses in its task statuses are not trusted
}

// taskAddress returns the address of the machine's host-network tasks.
func (m Machine) taskAddress() address { return address{Addr: m.Address, node: m.Node} }

// apiAddress returns the address of the machine's API.
func (m Machine) apiAddress() address {
	return address{Addr: m.API.Addr(), node: m.Node, api: m.API.Port()}
}

// Records holds the zone, or a part of it. Names are in lower case and have a final dot.
type Records struct {
	hosts      map[string][]address
	services   map[string][]record.Service
	ancestors  map[string]bool // parent domains of the names that have records
	frameworks []Framework
	scopes     map[string]int32 // maps agent IDs to the machine numbers used in address.scope
	local      Client           // this node
}

// Framework, Task and Record group DNS records by framework and task, in the format of Mesos-DNS's /v1/enumerate.
type (
	Framework struct {
		Tasks []*Task `json:"tasks"`
		Name  string  `json:"name"`
	}
	Task struct {
		Name    string   `json:"name"`
		ID      string   `json:"id"`
		Records []Record `json:"records"`
	}
	Record struct {
		Name string `json:"name"`
		Host string `json:"host"`
		Type string `json:"rtype"`
	}
)

// reserved matches the DNS names that belong to the cluster itself, such as leader.mesos. Frameworks cannot add
// addresses to these names.
var reserved = regexp.MustCompile(`^(leader|master\d*|slave|ns1)$`)

type builder struct {
	*Records
	cluster Cluster
	agents  map[string]Machine
	down    map[string]bool // agent IDs of the machines in Cluster.Down

	// Overflow sets for detecting duplicates in names that have many values. See insert.
	manyHosts    map[member[address]]bool
	manyServices map[member[record.Service]]bool
}

func newBuilder(c Cluster) *builder {
	return &builder{
		Records: &Records{
			hosts: map[string][]address{}, services: map[string][]record.Service{},
			ancestors: map[string]bool{record.Zone: true}, frameworks: []Framework{},
			scopes: map[string]int32{}, local: Client{NameServer: c.NameServer},
		},
		cluster: c, agents: map[string]Machine{}, down: map[string]bool{},
		manyHosts: map[member[address]]bool{}, manyServices: map[member[record.Service]]bool{},
	}
}

// Build returns all records of a cluster, in time proportional to their number. It corresponds to records/generator.go
// in Mesos-DNS.
func Build(c Cluster) *Records {
	// Preallocate the map, because growing it would take a large part of the build time. Each instance of a service in
	// a group adds six names.
	expected := 0
	for run := range c.View.TaskRuns() {
		expected += 6 * len(run)
	}
	b := newBuilder(c)
	b.hosts = make(map[string][]address, expected)
	b.addServers()
	for info, runs := range c.taskRuns {
		f := Framework{Name: info.GetName(), Tasks: []*Task{}}
		tasks := generation.DropSuperseded(slices.Concat(runs...))
		tasks = slices.DeleteFunc(tasks, func(t *mesos.Task) bool { return !b.isResolvable(t) })
		b.addTasks(tasks, domainOf(info), &f)
		b.frameworks = append(b.frameworks, f)
	}
	return b.Records
}

func domainOf(info *mesos.FrameworkInfo) string { return dnsname.SanitizeName(tenant.DNSName(info)) }

// addServers adds the records of the machines and schedulers, which do not depend on tasks.
func (b *builder) addServers() {
	b.addMachines()
	for _, f := range b.cluster.View.Frameworks() {
		b.addScheduler(f.GetFrameworkInfo(), domainOf(f.GetFrameworkInfo()))
	}
	b.addBuiltInScheduler(ServicesFramework)
	b.addBuiltInScheduler(jobsFramework)
}

func (b *builder) addMachines() {
	b.addHost(record.NameServer, b.cluster.NameServer)
	b.addMasters()
	for _, m := range b.cluster.Machines {
		if other, taken := b.agents[m.Agent]; m.Agent != "" && (!taken || other.Confined || !m.Confined) {
			b.agents[m.Agent] = m
		}
		if m.Local {
			b.local.Agent = m.Agent
		}
	}
	for _, a := range b.cluster.View.Agents() {
		b.addHost("slave."+record.Zone, b.agents[a.GetAgentInfo().GetId().GetValue()].Address)
		at := record.Service{Host: "slave." + record.Zone, Port: uint16(a.GetAgentInfo().GetPort())}
		b.addService(nil, "_slave._tcp."+record.Zone, at)
	}
	for _, m := range b.cluster.Down {
		if _, alive := b.agents[m.Agent]; !alive && m.Agent != "" {
			b.agents[m.Agent], b.down[m.Agent] = m, true
		}
	}
}

// servers returns the selected machines that serve other machines. If none does, it returns all the selected ones,
// because scripts also use the names of the API to find the machines, or to test DNS.
func (b *builder) servers(selects func(Machine) bool) []Machine {
	var selected, open []Machine
	for _, m := range b.cluster.Machines {
		if !selects(m) {
			continue
		}
		selected = append(selected, m)
		if !m.Closed {
			open = append(open, m)
		}
	}
	if len(open) == 0 {
		return selected
	}
	return open
}

// addMasters adds the names of the API. If the leader is closed, the open masters take its name, because they forward
// requests to it.
func (b *builder) addMasters() {
	masters := b.servers(func(m Machine) bool { return !m.NeverVotes })
	leaders := b.servers(func(m Machine) bool { return m.IsLeader })
	isOpen := func(m Machine) bool { return !m.Closed }
	if len(leaders) > 0 && leaders[0].Closed && slices.ContainsFunc(masters, isOpen) {
		leaders = masters
	}

	for i, m := range masters {
		b.addAddress(nil, "master."+record.Zone, m.apiAddress())
		b.addAddress(nil, fmt.Sprintf("master%d.%s", i, record.Zone), m.apiAddress())
		b.addService(nil, "_master._tcp."+record.Zone, record.Service{Host: "master." + record.Zone, Port: m.API.Port()})
	}
	for _, m := range leaders {
		at := record.Service{Host: "leader." + record.Zone, Port: m.API.Port()}
		b.addAddress(nil, at.Host, m.apiAddress())
		b.addService(nil, "_leader._tcp."+record.Zone, at)
		b.addService(nil, "_leader._udp."+record.Zone, at)
	}
}

// addScheduler adds the address of a framework's scheduler. Mesos-DNS takes the port from the scheduler's libprocess
// address, which HTTP frameworks do not have, so the port of the web UI is used.
func (b *builder) addScheduler(info *mesos.FrameworkInfo, domain string) {
	if reserved.MatchString(domain) {
		return
	}
	name := domain + "." + record.Zone
	for _, a := range b.cluster.Hostnames[info.GetHostname()] {
		b.addHost(name, a)
	}
	if u, err := url.Parse(info.GetWebuiUrl()); err == nil && b.hosts[name] != nil {
		if port, err := strconv.ParseUint(u.Port(), 10, 16); err == nil {
			b.addService(nil, "_framework._tcp."+name, record.Service{Host: name, Port: uint16(port)})
		}
	}
}

// addBuiltInScheduler makes a built-in framework's name resolve to all nodes that serve other machines, because each
// has the framework's API. It does nothing if an external framework with that name has an address.
func (b *builder) addBuiltInScheduler(domain string) {
	name := domain + "." + record.Zone
	if b.hosts[name] != nil {
		return
	}
	// A confined node would receive the clients' credentials.
	servers := b.servers(func(m Machine) bool { return !m.Confined })

	// Add the leader first, because clients of Mesos-DNS assume that the first address from /v1/hosts is the
	// scheduler's leader.
	if at := slices.IndexFunc(servers, func(m Machine) bool { return m.IsLeader }); at >= 0 {
		b.addAddress(nil, name, servers[at].apiAddress())
	}
	for _, m := range servers {
		b.addAddress(nil, name, m.apiAddress())
		b.addService(nil, "_framework._tcp."+name, record.Service{Host: name, Port: m.API.Port()})
	}
}

// addHost adds an address that is the same for all clients.
func (b *builder) addHost(name string, at netip.Addr) {
	b.addAddress(nil, name, address{Addr: at})
}

func (b *builder) addAddress(owner *Task, name string, at address) {
	if at.IsValid() && record.IsValidName(name) && insert(b.hosts, b.manyHosts, name, at) {
		b.addAncestors(name)
		// List only the addresses that are valid on this node.
		if owner != nil && at.validOn(b.scopes[b.local.Agent]) {
			owner.Records = append(owner.Records, Record{name, at.String(), addressType(at.Addr)})
		}
	}
}

func (b *builder) addService(owner *Task, name string, at record.Service) {
	if record.IsValidName(name) && record.IsValidName(at.Host) && insert(b.services, b.manyServices, name, at) {
		b.addAncestors(name)
		if owner != nil {
			owner.Records = append(owner.Records, Record{name, at.String(), "SRV"})
		}
	}
}

type member[V comparable] struct {
	name  string
	value V
}

// insert appends a value to a name's list unless it is a duplicate, and reports whether it was added. Most names have
// few values, so duplicates among the first few values are found by linear search. Later values are also stored in a
// hash set.
func insert[V comparable](lists map[string][]V, overflow map[member[V]]bool, name string, value V) bool {
	const few = 4
	list := lists[name]
	if slices.Contains(list[:min(len(list), few)], value) || len(list) > few && overflow[member[V]{name, value}] {
		return false
	}
	if len(list) >= few {
		overflow[member[V]{name, value}] = true
	}
	lists[name] = append(list, value)
	return true
}

// addAncestors records the parent domains of a name.
func (b *builder) addAncestors(name string) {
	for _, name, _ := strings.Cut(name, "."); !b.ancestors[name]; _, name, _ = strings.Cut(name, ".") {
		// The loop terminates because the root name, Zone, is always in the map.
		b.ancestors[name] = true
	}
}

func addressType(a netip.Addr) string {
	if a.Is4() {
		return "A"
	}
	return "AAAA"
}
