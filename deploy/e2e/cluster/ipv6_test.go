package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed/hosts"
)

// Two hosts are IPv6-only and one is dual-stack, and the API listens on [::1]. The join token and the reported node
// addresses use IPv6.
func TestClusterOverIPv6(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	dir := t.TempDir()
	e2e.CreateInternet(t)
	var all []*e2e.Machine
	for i := range 3 {
		h := e2e.NewUnpluggedMachine(t, dir, fmt.Sprintf("six%d", i+1), "")
		h.Plug("eth0", fmt.Sprintf("fd00:5055::%d/64", i+1), "", nil, "wan")
		h.Node.IP = "[::1]"
		all = append(all, h)
	}
	dual := all[2]
	if err := dual.Do(func() error { return hosts.SetLinkUp("eth0", "198.18.0.3/24") }); err != nil {
		t.Fatal(err)
	}
	first := all[0]
	formWithoutMDNS(all, "--agent-api", "[::1]:5051")
	api := []string{"--api", "[::1]:5050"}
	for _, h := range all {
		h.AwaitMembers([]string{"six1", "six2", "six3"}, api...)
	}
	var reported struct {
		Nodes []struct {
			Name      string   `json:"name"`
			API       string   `json:"api"`
			AgentAPI  string   `json:"agent_api"`
			Addresses []string `json:"addresses"`
		} `json:"nodes"`
	}
	e2e.ParseJSON(t, all[1].CLI(append([]string{"status", "-o", "json"}, api...)...), &reported)
	for _, n := range reported.Nodes {
		six := func(a string) bool { return strings.HasPrefix(a, "/ip6/fd00:5055::") }
		four := func(a string) bool { return strings.HasPrefix(a, "/ip4/198.18.0.3/") }
		if !slices.ContainsFunc(n.Addresses, six) || slices.ContainsFunc(n.Addresses, four) != (n.Name == dual.Name) || !strings.HasSuffix(n.AgentAPI, ":5051") {
			t.Errorf("%+v", n)
		}
		if n.Name != dual.Name && !strings.HasPrefix(n.API, "[fd00:5055::") {
			t.Errorf("%s serves clients at %s, want its IPv6 address", n.Name, n.API)
		}
	}
	for _, h := range all { // submit a task from each host; the task may run on any node
		out := h.CLI(append([]string{"run", "--cpus", "1", "--mem", "32", "-o", "json"}, append(api, "--", "true")...)...)
		if !strings.Contains(string(out), "TASK_FINISHED") {
			t.Errorf("%s: %s", h.Name, out)
		}
	}
	made := struct{ Token string }{}
	e2e.ParseJSON(t, all[1].CLI(append([]string{"token", "create", "--role", "any", "-o", "json"}, api...)...), &made)
	joiner := e2e.NewUnpluggedMachine(t, dir, "six4", "")
	joiner.Plug("eth0", "fd00:5055::4/64", "", nil, "wan")
	joiner.AsRoot("join", made.Token, "--no-mdns")
	e2e.Await(t, "enough voters to tolerate one failure", func() bool { return len(first.Members(api...).Voters()) == 3 })
	first.Node.Kill()
	for _, h := range all[1:] {
		h.AwaitMembers([]string{"six2", "six3"}, api...)
	}
}
