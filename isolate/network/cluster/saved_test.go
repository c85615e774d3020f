package cluster_test

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"muster/isolate/network/cluster"
)

// nft runs a script with the nft program, and returns its output.
func (p place) nft(script string, flags ...string) string {
	p.t.Helper()
	var out []byte
	var err error
	p.do(func() error {
		command := exec.CommandContext(p.t.Context(), "nft", append(flags, "-f", "-")...)
		command.Stdin = strings.NewReader(script + "\n")
		out, err = command.CombinedOutput()
		return nil
	})
	if err != nil {
		p.t.Fatalf("nft (deploy/deps.sh test installs it): %v\n%s", err, out)
	}
	return string(out)
}

func TestSavedRulesetLoadsAndIsBroughtUpToDate(t *testing.T) {
	n := newNode(t, 1)
	n.DisableSocketMatching() // nft finds cgroups only on machines without cgroup v1
	serveFrom := func(backend string) {
		n.spec.VIPs = []cluster.VIP{vip("10.214.0.1", backend+":80", backend+":80")}
		n.spec.VIPs[0].OtherPorts = append(n.spec.VIPs[0].OtherPorts, ip(backend))
		n.apply()
	}
	serveFrom("10.213.1.3")
	client := n.container("client", 31000)
	n.container("old")
	n.container("new")
	saved := n.nft("list ruleset")
	n.nft(saved, "--check")
	serveFrom("10.213.1.4")
	n.nft("flush ruleset\n" + saved)
	client.expect("10.214.0.1:8000", "old to 10.213.1.2")
	n.reconcile()
	client.expect("10.214.0.1:8000", "new to 10.213.1.2")
}

func TestApplyReplacesMapsOfEarlierRelease(t *testing.T) {
	n := newNode(t, 1)
	n.nft(`table ip muster0 {
		map vip_backends { type ipv4_addr . inet_proto . inet_service . mark : ipv4_addr . inet_service; }
		map vip_addresses { type ipv4_addr . mark : ipv4_addr; }
		chain guard { accept; }
	}`)
	n.apply()
	if maps := n.nft("list maps"); strings.Contains(maps, ". mark") || !strings.Contains(maps, ". classid") {
		t.Errorf("the maps keep their type:\n%s", maps)
	}
}

// A packet can bypass a chain or map that is deleted and added again, even in one transaction.
func TestRepairKeepsTheTablesAndUndoesForeignChanges(t *testing.T) {
	n := newNode(t, 1)
	n.spec.VIPs = []cluster.VIP{vip("10.214.0.1", "10.213.1.3:80")}
	n.apply()
	client := n.container("client", 31000)
	n.container("server")
	handles := func() []string {
		return regexp.MustCompile(`(table|chain|map) .* \{ # handle \d+`).FindAllString(n.nft("list ruleset", "-a"), -1)
	}
	before := handles()
	for table := range strings.Lines(strings.ReplaceAll(n.nft("list tables"), "table ", "")) {
		n.nft(strings.ReplaceAll(`insert rule TABLE guard drop
			add chain TABLE guard { policy drop; }
			add map TABLE foreign { type mark : mark; }
			add chain TABLE foreign { type filter hook prerouting priority 0; policy drop; }`,
			"TABLE", strings.TrimSpace(table)))
	}
	n.reconcile()
	client.expect("10.214.0.1:8000", "server to 10.213.1.2")
	if after := handles(); len(before) == 0 || !slices.Equal(before, after) {
		t.Errorf("got %q, want the same tables, chains and maps: %q", after, before)
	}
}
