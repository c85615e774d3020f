package daemon

import (
	"bytes"
	"io"
	"os/exec"
	"strings"
	"testing"

	"muster/isolate/isolatetest"
)

func TestInitEndsWithRemedyForFirewall(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	const (
		docker = ":FORWARD DROP [0:0]\n:DOCKER-USER - [0:0]\n-A FORWARD -j DOCKER-USER\n"
		ufw    = ":INPUT DROP [0:0]\n:ufw-user-input - [0:0]\n:ufw-user-forward - [0:0]\n" + docker +
			"-A INPUT -j ufw-user-input\n-A FORWARD -j ufw-user-forward\n"
		firewalld = ":INPUT_ZONES - [0:0]\n:FORWARD_ZONES - [0:0]\n-A INPUT -j INPUT_ZONES\n-A INPUT -j REJECT\n" +
			"-A FORWARD -j FORWARD_ZONES\n-A FORWARD -j REJECT\n"
	)
	t.Setenv("SUDO_USER", "alice")
	for _, test := range []struct {
		name, rules, args, dockerUserRules string
		once                               []string
		never                              string
	}{
		{name: "no firewall", never: "warning"},
		{name: "Docker", rules: docker, never: "warning"},
		{name: "Docker without the rules", rules: docker, dockerUserRules: "false", never: "ufw", once: []string{
			"Docker's firewall drops", "\n  sudo iptables -I FORWARD -i muster+ -j ACCEPT\n",
		}},
		{name: "ufw", rules: ufw, args: "--admin alice --mesh-port 6000", never: "iptables", once: []string{
			"warning: ufw drops", "\n  sudo ufw allow 6000\n", "\n  sudo ufw allow 5050/tcp\n",
			"\n  sudo ufw route allow in on muster+\n", "port 53,31000:32000 proto tcp\n", "`sudo ufw allow PORT/tcp`",
		}},
		{name: "ufw in an unsecured cluster", rules: ufw, args: "--insecure --api 0.0.0.0:5050", never: "5050", once: []string{"allow 5055\n"}},
		{name: "firewalld", rules: firewalld, args: "--admin alice", never: "iptables", once: []string{
			"--new-zone=muster\n", "--add-port=5050/tcp\n  sudo firewall-cmd --reload\n",
		}},
	} {
		restore := exec.Command("iptables-nft-restore")
		restore.Stdin = strings.NewReader("*filter\n" + test.rules + "COMMIT\n")
		if out, err := restore.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", test.name, err, out)
		}
		t.Setenv("MUSTER_DOCKER_USER_RULES", test.dockerUserRules)

		var stderr bytes.Buffer
		c := initCommand()
		c.SetOut(io.Discard)
		c.SetErr(&stderr)
		c.SetArgs(append(strings.Fields(test.args), "--dir", t.TempDir()))
		if err := c.ExecuteContext(t.Context()); err != nil {
			t.Fatalf("%s: %v", test.name, err)
		}
		for _, want := range test.once {
			if strings.Count(stderr.String(), want) != 1 {
				t.Errorf("%s: want %q once in:\n%s", test.name, want, &stderr)
			}
		}
		if strings.Contains(stderr.String(), test.never) {
			t.Errorf("%s: want no %q in:\n%s", test.name, test.never, &stderr)
		}
	}
}
