package firewall

import (
	"os/exec"
	"testing"

	"muster/isolate/isolatetest"
)

func TestEveryInputRuleThatCanDropIsFound(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	table := func(name, hook, rules string) string {
		return "echo 'table " + name + " {\nchain bans { ip saddr 192.0.2.1 drop; }\n" +
			"chain c { type filter hook " + hook + " priority 0; " + rules + "; }\n}' | nft -f -"
	}
	none, input := Incoming{}, Incoming{InputCanDrop: true}
	for command, want := range map[string]Incoming{
		table("inet fw", "input", "tcp dport 80 counter accept"):  none,
		table("inet fw", "input", "policy drop"):                  input,
		table("inet fw", "input", "tcp dport 80 drop"):            input,
		table("ip fw", "input", "tcp dport 80 reject"):            input,
		table("inet fw", "input", "tcp dport 80 jump bans"):       input,
		table("inet fw", "input", "tcp dport vmap { 80 : drop }"): input,
		table("ip muster0", "input", "tcp dport 80 drop"):         none,
		table("inet fw", "forward", "tcp dport 80 drop"):          none,
		table("inet fw", "forward", "policy drop"):                {ForwardDrops: true},
		"iptables-nft -A INPUT -p tcp --dport 80 -j ACCEPT":       none,
		"iptables-nft -A INPUT -p tcp --dport 80 -j REJECT":       input,
		"ip6tables-nft -A INPUT -s 2001:db8::1 -j DROP":           input,
	} {
		if out, err := exec.Command("sh", "-ec", "nft flush ruleset; "+command).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", command, err, out)
		}
		if got, err := InspectIncoming(t.Context()); err != nil || got != want {
			t.Errorf("%s: got %+v, %v; want %+v", command, got, err, want)
		}
	}
}

func TestEveryLegacyInputRuleThatCanDropIsFound(t *testing.T) {
	const bans = ":INPUT ACCEPT [0:0]\n:bans - [0:0]\n"
	for saved, want := range map[string]bool{
		"":                    false,
		":INPUT DROP [0:0]\n": true,
		bans + "-A INPUT -p tcp --dport 80 -j DROP\n":                  true,
		bans + "-A INPUT -j bans\n-A bans -j LOG\n-A bans -j RETURN\n": false,
		bans + "-A INPUT -g bans\n-A bans -s 192.0.2.1 -j REJECT\n":    true,
		bans + "-A FORWARD -j bans\n-A bans -j DROP\n":                 false,
	} {
		if got := parseSaved(saved).canDrop(input); got != want {
			t.Errorf("%q: got %t, want %t", saved, got, want)
		}
	}
}
