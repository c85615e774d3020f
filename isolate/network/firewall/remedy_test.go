package firewall

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// deploy/vm/host-test.sh runs the commands with the real tools.
func TestRemedyMatchesToolAndHook(t *testing.T) {
	ports := Ports{Mesh: 443, Tasks: []Range{{80, 80}, {31000, 32000}}}
	in, routed := Chain{"ip", "filter", "INPUT", input, "", false, nil}, Chain{"ip", "filter", "FORWARD", forward, "", false, nil}
	for _, test := range []struct {
		chain         Chain
		jumpsTo, want string
	}{
		{in, "ufw-user-input", "`ufw allow 443; ufw allow in on muster0; ufw allow in on muster-+ to any port 53,80,31000:32000 "},
		{routed, "ufw-user-forward", "`ufw route allow in on muster+`"},
		{routed, "ufw-user-forward", "all host ports that are mapped to one container port"},
		{routed, "ufw-before-forward", "iptables -I FORWARD -o muster+ -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT`"},
		{Chain{"ip", "filter", "FORWARD", forward, "", true, nil}, "", "Docker drops forwarded packets by default. Set docker_user_rules"},
		{in, "INPUT_ZONES", "--add-port=31000-32000/udp; firewall-cmd --reload`"},
		{Chain{"inet", "firewalld", "filter_FORWARD", forward, "", false, nil}, "", "'rule priority=32767 reject'"},
		{Chain{"inet", "fw", "out", output, "", false, nil}, "", `nft 'insert rule inet fw out oifname "muster*" accept'`},
		{Chain{"inet", "fw", "it's", input, "", false, nil}, "", "in that chain"},
	} {
		got := test.chain.withTool(map[string]bool{test.jumpsTo: true}).Remedy(ports)
		if !strings.Contains(got, test.want) {
			t.Errorf("the remedy for %s is %q, want it to contain %q", test.chain, got, test.want)
		}
	}
}

// ufwRoute matches the commands for which ufw appends a rule to its chain.
var ufwRoute = regexp.MustCompile(`^ufw route (allow|deny) in on (\S+)(?: out on (\S+))?$`)

// runAdvice runs the commands with the machine's iptables, in place of ufw too.
func (m *machine) runAdvice(a Advice) {
	for _, command := range a.Commands {
		_, arguments, _ := strings.Cut(command, " ")
		if rule := ufwRoute.FindStringSubmatch(command); rule != nil {
			target := map[string]string{"allow": "ACCEPT", "deny": "DROP"}[rule[1]]
			arguments = "-A ufw-user-forward -i " + rule[2] + " -o " + cmp.Or(rule[3], "+") + " -j " + target
		}
		m.shell("$IPTABLES -w " + arguments)
	}
}

func TestRemedyKeepsDockersUnpublishedPortsClosed(t *testing.T) {
	const enableUfw = `$IPTABLES -w -N ufw-user-forward; $IPTABLES -w -A FORWARD -j ufw-user-forward
		$IPTABLES -w -A ufw-user-forward -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT`
	for name, setup := range map[string]string{"iptables": "true", "ufw": enableUfw} {
		t.Run(name, func(t *testing.T) {
			forTables(t, []filterTable{{}, {legacy: true}}, func(m *machine) {
				const later = "br-ba9876543210"
				m.addPeers("eth0", testBridge, "docker0", "custom")
				m.startDocker()
				m.shell(setup)
				m.shell(fmt.Sprintf("$IPTABLES -w -t nat -A PREROUTING -p tcp --dport %d -j DNAT --to-destination %s:80",
					hostPort, m.address("docker0", 2)))
				m.shell("$IPTABLES -w -t nat -D PREROUTING 1") // hostPort now leads to Docker's container

				var chains []Chain
				m.do(func() (err error) { chains, err = BlockingChains(t.Context()); return err })
				for _, c := range chains {
					m.runAdvice(c.Advice(Ports{}))
				}
				m.addPeers(later)
				m.expect([]path{{testBridge, "eth0", 80}, {testBridge, "docker0", hostPort}},
					[]path{{testBridge, "docker0", 81}, {testBridge, "custom", 80}, {testBridge, later, 80}})
			})
		})
	}
}

func TestRemedySplitsLongPortLists(t *testing.T) {
	var ports Ports
	for first := uint64(10); first < 26; first += 2 {
		ports.Tasks = append(ports.Tasks, Range{first, first + 1})
	}
	for _, chain := range []Chain{{hook: input, tool: ufw}, {hook: input, tool: iptables}} {
		for _, list := range []string{" 53,10:11,12:13,14:15,16:17,18:19,20:21 ", " 22:23,24:25 "} {
			if got := chain.Remedy(ports); strings.Count(got, list) != 2 {
				t.Errorf("the remedy is %q, want it to contain %q for TCP and UDP", got, list)
			}
		}
	}
}

func TestAdviceOpensAPIPortOnlyIfGiven(t *testing.T) {
	for tool, want := range map[tool]string{
		ufw:       "ufw allow 5050/tcp",
		firewalld: "firewall-cmd --permanent --add-port=5050/tcp; firewall-cmd --reload",
		iptables:  "iptables -I INPUT -p tcp --dport 5050 -j ACCEPT",
		nft:       "nft 'insert rule ip filter INPUT tcp dport 5050 accept'",
	} {
		chain := Chain{family: "ip", table: "filter", name: "INPUT", hook: input, tool: tool}
		open, closed := chain.Advice(Ports{Mesh: 5055, API: 5050}).Commands, chain.Advice(Ports{Mesh: 5055}).Commands
		if !strings.HasSuffix(strings.Join(open, "; "), want) || len(closed) != len(open)-1 {
			t.Errorf("got %q with the API and %q without it, want only the first to end with %q", open, closed, want)
		}
	}
}
