package dns

import (
	"maps"
	"slices"

	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

// sameRecords reports whether two cluster states are certain to produce the same DNS records. It is much faster than
// calling Build. It ignores offered and allocated resources, which change often and do not affect DNS.
func sameRecords(a, b Cluster) bool {
	sameRun := func(a, b []*mesos.Task) bool { return &a[0] == &b[0] }
	return sameServers(a, b) && a.Omitted == b.Omitted && a.isRecovering() == b.isRecovering() &&
		slices.Equal(a.AwaitedTasks, b.AwaitedTasks) &&
		slices.EqualFunc(slices.Collect(a.View.TaskRuns()), slices.Collect(b.View.TaskRuns()), sameRun)
}

// sameServers is like sameRecords, but disregards the tasks.
func sameServers(a, b Cluster) bool {
	return a.NameServer == b.NameServer && slices.Equal(a.Machines, b.Machines) && slices.Equal(a.Down, b.Down) &&
		maps.EqualFunc(a.Hostnames, b.Hostnames, slices.Equal) &&
		slices.EqualFunc(a.View.Frameworks(), b.View.Frameworks(), sameFramework) &&
		slices.EqualFunc(a.View.Agents(), b.View.Agents(), sameAgent)
}

func sameFramework(x, y *master.Response_GetFrameworks_Framework) bool {
	a, b := x.GetFrameworkInfo(), y.GetFrameworkInfo()
	return a.GetId().GetValue() == b.GetId().GetValue() && a.GetName() == b.GetName() &&
		a.GetHostname() == b.GetHostname() && a.GetWebuiUrl() == b.GetWebuiUrl()
}

func sameAgent(x, y *master.Response_GetAgents_Agent) bool {
	a, b := x.GetAgentInfo(), y.GetAgentInfo()
	return a == b || a.GetId().GetValue() == b.GetId().GetValue() && a.GetPort() == b.GetPort()
}
