package access

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/client"
)

// checkRejectsAnonymous checks the first response of a daemon that may still be starting.
func checkRejectsAnonymous(d *e2e.Node) {
	d.T.Helper()
	api, err := client.New(client.Config{Address: d.API()})
	if err != nil {
		d.T.Fatal(err)
	}
	defer api.Close()
	e2e.Await(d.T, "the API of "+d.Name, func() bool { return api.GetJSON(d.T.Context(), "/version", new(any)) == nil })
	if err := api.GetJSON(d.T.Context(), "/flags", new(any)); err == nil || !strings.Contains(err.Error(), "401") {
		d.T.Errorf("anonymous request to %s: got %v, want status 401", d.Name, err)
	}
}

func TestInitSecuredCluster(t *testing.T) {
	t.Parallel()
	c := e2e.StartClusterWith(t, testbed.Config{Nodes: 3, Workers: 1})
	leader, worker := c.Nodes[0], c.Nodes[2]
	for _, d := range c.Nodes {
		checkRejectsAnonymous(d)
		c.TLSClient(d)
		stored, err := os.ReadFile(filepath.Join(d.Dir, "identity", "membership.json"))
		if err != nil || bytes.Contains(stored, []byte(`"secret"`)) {
			t.Errorf("membership of %s = %s, %v; want no join secret", d.Name, stored, err)
		}
	}
	if out := leader.AsAdmin("token", "list"); strings.Contains(out, "any") || !strings.Contains(out, "9 more times until") {
		t.Errorf("want only a limited token for workers, got:\n%s", out)
	}
	for _, change := range []string{"rm admin", "rm admin --force", "set admin --role viewer"} {
		if _, err := leader.TryAs("", strings.Fields("user "+change)...); !strings.Contains(fmt.Sprint(err), "needs an admin") {
			t.Errorf("user %s: got %v, want a refusal", change, err)
		}
	}
	worker.AsAdmin("run", "--", "true")

	// Without its copy of the users and without a leader, the worker is like a node that has just joined.
	for _, d := range c.Nodes {
		d.Kill()
	}
	for _, file := range []string{"users.json", "users.json.secured"} {
		if err := os.Remove(filepath.Join(worker.Dir, file)); err != nil {
			t.Fatal(err)
		}
	}
	worker.MustStart()
	checkRejectsAnonymous(worker)
}

func TestSecureExistingCluster(t *testing.T) {
	t.Parallel()
	c := e2e.StartUnsecuredCluster(t, testbed.Config{Nodes: 2, Workers: 1})
	leader, worker := c.Nodes[0], c.Nodes[1]
	expect := func(d *e2e.Node, line string, succeeds bool, want ...string) string {
		t.Helper()
		out, err := d.TryAs("", strings.Fields(line)...)
		for _, text := range want {
			if (err == nil) != succeeds || !strings.Contains(fmt.Sprint(out, err), text) {
				t.Fatalf("muster %s: got %v, want %q in:\n%s", line, err, text, out)
			}
		}
		return out
	}
	snapshot, passwords := filepath.Join(t.TempDir(), "snapshot"), filepath.Join(t.TempDir(), "passwords")
	leader.AsAdmin("cluster", "snapshot", "save", "--unencrypted", snapshot)
	expect(worker, "cluster secure --admin alice --yes", false, "vote")
	expect(leader, "cluster secure --admin alice", false, "own node on: "+worker.Name, "add --yes")
	expect(leader, "cluster secure --yes", false, "name one with --admin")
	expect(leader, "cluster secure --yes --admin a:b", false, "name:")

	e2e.NoError(t, os.WriteFile(passwords, []byte("ops password"), 0o600))
	leader.AsAdmin("node", "set", leader.Name, "--label", "site=office")
	e2e.NoError(t, worker.Stop())
	worker.Args = append(worker.Args, "--secrets", passwords, "--attributes", "site:north")
	worker.MustStart()
	leader.AwaitText("site on "+worker.Name, "cluster", "secure", "--dry-run")
	leader.AwaitText("serve other machines on port 5050", "cluster", "secure", "--dry-run")
	leader.AwaitText("plain text", "cluster", "secure", "--dry-run")
	expect(leader, "cluster secure --admin alice --yes", false, "plain text", "--force")
	leader.AwaitText("every local user", "doctor", "--dir", leader.Dir)
	expect(leader, "status", true, "never expires", "every local user")

	words := strings.Fields(expect(leader, "cluster secure --admin alice --yes --force", true, "The token of alice"))
	checkRejectsAnonymous(leader)
	e2e.Await(t, "the admin at the worker", func() bool {
		_, err := worker.TryAs(words[len(words)-1], "service", "list")
		return err == nil
	})
	expect(worker, "secret list", false, "login")
	expect(leader, "token list", true, "no valid tokens")
	expect(leader, "cluster secure --admin alice --yes", true, "The cluster is secured.")
	leader.AwaitText(worker.Name+" is a security risk", "status")

	// On a new machine, only the worker can report that the cluster was secured after the snapshot.
	leader.Kill()
	e2e.Await(t, "the restore", func() bool {
		out, err := e2e.TryCLI("cluster", "snapshot", "restore", snapshot, "--dir", t.TempDir(), "--confirm", "muster")
		if err == nil && !bytes.Contains(out, []byte("It stays secured")) {
			t.Fatalf("the restored cluster is not secured:\n%s", out)
		}
		return err == nil
	})
}
