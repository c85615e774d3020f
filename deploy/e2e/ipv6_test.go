package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"muster/deploy/e2e/hosts"
	"muster/isolate/isolatetest"
)

// Two hosts are IPv6-only and one is dual-stack, and the API listens on [::1]. The join token and the reported node
// addresses use IPv6.
func TestClusterOverIPv6(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	dir := t.TempDir()
	wan(t)
	var all []*host
	for i := range 3 {
		h := newHost(t, dir, fmt.Sprintf("six%d", i+1))
		h.plug("eth0", fmt.Sprintf("fd00:5055::%d/64", i+1), "", nil, "wan")
		h.args = []string{"--api", "[::1]:5050", "--agent-api", "[::1]:5051"}
		all = append(all, h)
	}
	dual := all[2]
	if err := dual.Do(func() error { return hosts.SetLinkUp("eth0", "198.18.0.3/24") }); err != nil {
		t.Fatal(err)
	}
	first := all[0]
	var founded struct{ Token string }
	parse(t, first.must("init", "--dir", first.dir, "--name", first.name, "-o", "json"), &founded)
	first.start(1)
	for _, h := range all[1:] {
		h.must("join", founded.Token, "--dir", h.dir, "--name", h.name, "--no-mdns")
		h.start(1)
	}
	api := []string{"--api", "[::1]:5050"}
	for _, h := range all {
		await(t, h.name+" to see all", func() bool { return h.sees([]string{"six1", "six2", "six3"}, api...) })
	}
	var reported struct {
		Nodes []struct {
			Name      string   `json:"name"`
			AgentAPI  string   `json:"agent_api"`
			Addresses []string `json:"addresses"`
		} `json:"nodes"`
	}
	parse(t, all[1].must(append([]string{"nodes", "-o", "json"}, api...)...), &reported)
	for _, n := range reported.Nodes {
		six := func(a string) bool { return strings.HasPrefix(a, "/ip6/fd00:5055::") }
		four := func(a string) bool { return strings.HasPrefix(a, "/ip4/198.18.0.3/") }
		if !slices.ContainsFunc(n.Addresses, six) || slices.ContainsFunc(n.Addresses, four) != (n.Name == dual.name) || !strings.HasSuffix(n.AgentAPI, ":5051") {
			t.Errorf("%+v", n)
		}
	}
	for _, h := range all { // submit a task from each host; the task may run on any node
		out := h.must(append([]string{"run", "--cpus", "1", "--mem", "32", "-o", "json"}, append(api, "--", "true")...)...)
		if !strings.Contains(string(out), "TASK_FINISHED") {
			t.Errorf("%s: %s", h.name, out)
		}
	}
	made := struct{ Token string }{}
	parse(t, all[1].must(append([]string{"token", "create", "-o", "json"}, api...)...), &made)
	joiner := newHost(t, dir, "six4")
	joiner.plug("eth0", "fd00:5055::4/64", "", nil, "wan")
	joiner.must("join", made.Token, "--dir", joiner.dir, "--name", joiner.name, "--no-mdns")
	await(t, "enough voters to tolerate one failure", func() bool { return len(first.members(api...).Voters()) == 3 })
	first.kill()
	for _, h := range all[1:] {
		await(t, h.name+" to see the rest", func() bool { return h.sees([]string{"six2", "six3"}, api...) })
	}
}
