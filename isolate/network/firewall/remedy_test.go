package firewall

import (
	"strings"
	"testing"
)

// deploy/vm/host-test.sh runs the commands with the real tools.
func TestRemedyMatchesToolAndHook(t *testing.T) {
	ports := Ports{Mesh: 443, Tasks: []Range{{80, 80}, {31000, 32000}}}
	in, routed := Chain{"ip", "filter", "INPUT", input, ""}, Chain{"ip", "filter", "FORWARD", forward, ""}
	for _, test := range []struct {
		chain         Chain
		jumpsTo, want string
	}{
		{in, "ufw-user-input", "`ufw allow 443; ufw allow in on muster0; ufw allow in on muster-+ to any port 53,80,31000:32000 "},
		{routed, "ufw-user-forward", "`ufw route allow in on muster+`"},
		{routed, "ufw-user-forward", "all host ports that are mapped to one container port"},
		{routed, "ufw-before-forward", "iptables -I FORWARD -o muster+ -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT`"},
		{in, "INPUT_ZONES", "--add-port=31000-32000/udp; firewall-cmd --reload`"},
		{Chain{"inet", "firewalld", "filter_FORWARD", forward, ""}, "", "'rule priority=32767 reject'"},
		{Chain{"inet", "fw", "out", output, ""}, "", `nft 'insert rule inet fw out oifname "muster*" accept'`},
		{Chain{"inet", "fw", "it's", input, ""}, "", "in that chain"},
	} {
		got := test.chain.withTool(map[string]bool{test.jumpsTo: true}).Remedy(ports)
		if !strings.Contains(got, test.want) {
			t.Errorf("the remedy for %s is %q, want it to contain %q", test.chain, got, test.want)
		}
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
