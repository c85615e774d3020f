package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/api/nodetable"
	"muster/node/apitypes"
	"muster/offers/mesos/master"
)

// nodeList is the one table of nodes.
type nodeList struct {
	apitypes.NodesView
	Nodes []nodeStatus `json:"nodes"`

	hasLeader bool   // the leader has responded
	warning   string // why columns are empty
}

// nodeStatus combines what the contacted node and the leader know about a member.
type nodeStatus struct {
	apitypes.NodeView
	tableColumns

	agent      *master.Response_GetAgents_Agent // nil unless it is registered
	agentState string
	member     apitypes.MemberInfo // set by addMembers
}

// tableColumns adds a level of embedding, so that NodeView takes precedence for the fields that both types have.
type tableColumns struct{ nodetable.Row }

var (
	defaultColumns = []string{"NAME", "ROLE", "STATE", "VERSION", "CPUS", "MEM", "DISK", "POOL", "LABELS", "SERVICES"}
	statusColumns  = []string{"NAME", "ROLE", "STATE", "VERSION", "CPUS", "MEM", "DISK", "SERVICES"}
	wideColumns    = strings.Split("SITE,ZONE,OS,CONTACT,API,HOST,AGENT ID,OFFERED,JOINED,TOKEN,PEER ID", ",")
	scriptColumns  = []string{"NAME", "ROLE", "STATE", "API", "AGENT", "ZONE", "VERSION", "PEER"}
)

func (l nodeList) print(out *output.Printer, columns []string) {
	rows := make([][]string, len(l.Nodes))
	for i, n := range l.Nodes {
		cells := n.cells()
		for _, head := range columns {
			rows[i] = append(rows[i], cells[head])
		}
	}
	out.SetOptionalColumns("PEER", "AGENT", "API", "ZONE", "OS", "CONTACT", "LABELS", "POOL", "SITE", "DISK")
	out.Table(columns, rows)
	if slices.Contains(columns, "CPUS") {
		for _, n := range l.Nodes {
			printWithheld(out, n.agent)
		}
	}
	if l.Rejected() {
		out.Line("\nOther members reject this node: run `muster doctor` on it to see why.")
	} else if cli.LeaderName(l.NodesView) == "" {
		out.Line("\nNo leader is known, so the cluster cannot make changes; tasks keep running. See `muster cluster quorum`.")
	}
}

func printWithheld(out *output.Printer, a *master.Response_GetAgents_Agent) {
	for _, why := range a.GetWithheld() {
		out.Line("\n%s is withholding resources: %s", a.GetAgentInfo().GetHostname(), why)
	}
}

// cells returns the text of each column. An unknown value is empty.
func (n nodeStatus) cells() map[string]string {
	cells := map[string]string{
		"NAME": n.Name, "ROLE": n.Role, "STATE": n.describeState(), "VERSION": n.Version, "SERVICES": describeHealth(n.Row),
		"POOL": cmp.Or(n.member.Pool, n.Pool), "LABELS": cmp.Or(formatLabels(n.member.Labels), strings.Join(n.Labels, ",")),
		"SITE": n.SiteName, "ZONE": apitypes.FormatZone(n.Zone),
		"OS": n.OS, "API": n.API, "AGENT": n.AgentAPI, "HOST": n.Hostname, "AGENT ID": n.AgentID,
		"PEER": output.ShortID(string(n.Peer)), "PEER ID": string(n.Peer), "TOKEN": n.member.Token,
	}
	if n.agent != nil {
		cells["CPUS"], cells["MEM"] = describeAllocation(n.agent)
		cells["OFFERED"] = output.FormatResources(n.agent.GetOfferedResources())
	}
	if n.Disk.Size > 0 {
		cells["DISK"] = fmt.Sprintf("%d%%", int(n.Disk.Percent()))
	}
	if n.LastContact > 0 {
		cells["CONTACT"] = output.Since(time.Unix(n.LastContact, 0)) + " ago"
	} else if n.Alive {
		cells["CONTACT"] = "now"
	}
	if !n.member.Joined.IsZero() {
		cells["JOINED"] = n.member.Joined.Local().Format(time.DateTime)
	}
	return cells
}

// describeAllocation returns the allocated and total amounts of some agents, such as 1.5/4 and 2.0/15.6G.
func describeAllocation(agents ...*master.Response_GetAgents_Agent) (cpus, mem string) {
	var usedCPUs, totalCPUs, usedMem, totalMem float64
	for _, a := range agents {
		used, total := output.SumScalars(a.GetAllocatedResources()), output.SumScalars(a.GetTotalResources())
		usedCPUs, totalCPUs = usedCPUs+used["cpus"], totalCPUs+total["cpus"]
		usedMem, totalMem = usedMem+used["mem"], totalMem+total["mem"]
	}
	return fmt.Sprintf("%g/%g", output.Round(usedCPUs), output.Round(totalCPUs)),
		fmt.Sprintf("%.1f/%.1fG", usedMem/1024, totalMem/1024)
}

func (n nodeStatus) describeState() string {
	state := "up " + output.Since(n.Started)
	if n.Refuses != "" {
		state = "rejects this node"
	} else if n.TooOld {
		state = "rejected: runs " + n.Version
	} else if !n.Alive {
		state = unresponsiveState(n.NodeView)
	}
	if n.Suspended != "" {
		state += ", suspended"
	}
	if n.Role == "gateway" && n.agent == nil { // a former worker keeps its agent until its tasks have ended
		n.agentState = ""
	}
	if n.agent == nil { // otherwise agentState has it
		state += withPrefix(", ", n.OutOfService)
	}
	return state + withPrefix(", out of the quorum: ", n.Fault) + withPrefix(", ", n.agentState)
}

// unresponsiveState omits the duration if the queried node has not heard from the node since starting.
func unresponsiveState(n apitypes.NodeView) string {
	if n.LastSeen.IsZero() {
		return "unresponsive"
	}
	return "unresponsive for " + output.Since(n.LastSeen)
}

func describeHealth(r nodetable.Row) string {
	var names []string
	for _, s := range r.Unhealthy {
		names = append(names, s.ID)
	}
	switch {
	case len(names) == 0:
		return string(r.Health)
	case r.Offline():
		return "was unhealthy: " + output.JoinTruncated(names, ", ")
	}
	return "unhealthy: " + output.JoinTruncated(names, ", ")
}
