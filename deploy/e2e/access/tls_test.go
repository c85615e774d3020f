package access

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/node/client"
)

// A client needs only one CA file to trust the API of every node. The operator can require TLS for all network traffic.
func TestOtherMachinesCallOverTLS(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	t.Setenv("MUSTER_PRINCIPAL", "ops")
	t.Setenv("MUSTER_SECRET", "sesame")
	dir := t.TempDir()
	secrets, ca := filepath.Join(dir, "secrets"), filepath.Join(dir, "ca.pem")
	if err := os.WriteFile(secrets, []byte("ops sesame\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	all := e2e.StartUnsecuredMachines(t, []string{"--api", "0.0.0.0:5050", "--secrets", secrets, "--tls-only", "--tls-names", "mesos.example.org"}, "koeln", "bonn")
	for _, m := range all { // one node issues its own certificate, and the other gets one from the leader
		e2e.Await(t, "the certificate of "+m.Name, func() bool {
			text := m.RunWithInput("", "cluster", "ca", "export")
			if !strings.HasPrefix(text, "-----BEGIN CERTIFICATE-----") {
				return false
			}
			if err := os.WriteFile(ca, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
			return true
		})
	}
	for i, from := range all {
		to := all[(i+1)%len(all)].Address + ":5050"
		if got := from.RunWithInput("", "node", "list", "-o", "wide", "--api", "https://"+to, "--ca", ca); !strings.Contains(got, "koeln") || !strings.Contains(got, "bonn") {
			t.Errorf("unexpected node list over TLS: %s", got)
		}
		if got := from.RunWithInput("", "node", "list", "-o", "wide", "--api", "https://"+to); !strings.Contains(got, "muster cluster ca export") {
			t.Errorf("without the CA certificate: got %s, want advice to export it", got)
		}
		if got := from.RunWithInput("", "node", "list", "-o", "wide", "--api", to); !strings.Contains(got, "use https://"+to) {
			t.Errorf("over plain HTTP: got %s, want advice to use https", got)
		}
		for _, name := range []string{to, "leader.mesos", "master.mesos", "mesos.example.org"} {
			var out []byte
			if err := from.Do(func() (err error) {
				out, err = exec.Command("curl", "-sS", "--noproxy", "*", "--cacert", ca, "-u", "ops:sesame",
					"--connect-to", "::"+to, "https://"+name+"/version").CombinedOutput()
				return err
			}); err != nil || !strings.Contains(string(out), `"version"`) {
				t.Errorf("curl %s: %v %s", name, err, out)
			}
		}
	}
	if url := e2e.Subscribe(t, all[0].Node, client.Protobuf, nil).TakeOffer("bonn").GetUrl(); url.GetScheme() != "https" {
		t.Errorf("the agent URL in the offer is not https: %v", url)
	}
}
