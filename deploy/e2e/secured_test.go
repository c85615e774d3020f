package e2e

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e/cluster"
	"muster/node/client"
)

// cliAs runs a command against the daemon's API with an API token. Without a token, it runs as the node's root.
func (d *daemon) cliAs(token string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(d.t.Context(), 2*testTimeout)
	defer cancel()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "MUSTER_API="+d.API(), "MUSTER_TOKEN="+token), &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: muster %s: %w: %s", d.Name, strings.Join(args, " "), err, &stderr)
	}
	return string(out), err
}

// asAdmin runs a command that must succeed, as the admin of a secured cluster.
func (d *daemon) asAdmin(args ...string) string {
	d.t.Helper()
	out, err := d.cliAs(d.Token, args...)
	if err != nil {
		d.t.Fatalf("%v\n%s", err, out)
	}
	return out
}

// tlsClient returns a client of the secured cluster's admin, once the daemon has a valid certificate.
func (c *testCluster) tlsClient(d *daemon) *client.Client {
	c.t.Helper()
	api, err := client.New(client.Config{Address: d.API(), CAText: []byte(c.CA), Token: c.AdminToken})
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(api.Close)
	await(c.t, "TLS at "+d.Name, func() bool { return api.GetJSON(c.t.Context(), "/muster/v1/whoami", new(any)) == nil })
	return api
}

// checkRejectsAnonymous checks the first response of a daemon that may still be starting.
func (d *daemon) checkRejectsAnonymous() {
	d.t.Helper()
	api, err := client.New(client.Config{Address: d.API()})
	if err != nil {
		d.t.Fatal(err)
	}
	defer api.Close()
	await(d.t, "the API of "+d.Name, func() bool { return api.GetJSON(d.t.Context(), "/version", new(any)) == nil })
	if err := api.GetJSON(d.t.Context(), "/flags", new(any)); err == nil || !strings.Contains(err.Error(), "401") {
		d.t.Errorf("anonymous request to %s: got %v, want status 401", d.Name, err)
	}
}

func TestInitSecuredCluster(t *testing.T) {
	t.Parallel()
	c := clusterOf(t, cluster.Config{Nodes: 3, Workers: 1, Secured: true})
	leader, worker := c.nodes[0], c.nodes[2]
	for _, d := range c.nodes {
		d.checkRejectsAnonymous()
		c.tlsClient(d)
		stored, err := os.ReadFile(filepath.Join(d.Dir, "identity", "membership.json"))
		if err != nil || bytes.Contains(stored, []byte(`"secret"`)) {
			t.Errorf("membership of %s = %s, %v; want no join secret", d.Name, stored, err)
		}
	}
	if out := leader.asAdmin("token", "list"); strings.Contains(out, "any") || !strings.Contains(out, "9 more times until") {
		t.Errorf("want only a limited token for workers, got:\n%s", out)
	}
	for _, change := range []string{"rm admin", "rm admin --force", "set admin --role viewer"} {
		if _, err := leader.cliAs("", strings.Fields("user "+change)...); !strings.Contains(fmt.Sprint(err), "needs an admin") {
			t.Errorf("user %s: got %v, want a refusal", change, err)
		}
	}
	worker.asAdmin("run", "--", "true")

	// Without its copy of the users and without a leader, the worker is like a node that has just joined.
	for _, d := range c.nodes {
		d.Kill()
	}
	for _, file := range []string{"users.json", "users.json.secured"} {
		if err := os.Remove(filepath.Join(worker.Dir, file)); err != nil {
			t.Fatal(err)
		}
	}
	worker.start()
	worker.checkRejectsAnonymous()
}

func TestSecureExistingCluster(t *testing.T) {
	t.Parallel()
	c := clusterOf(t, cluster.Config{Nodes: 2, Workers: 1})
	leader, worker := c.nodes[0], c.nodes[1]
	expect := func(d *daemon, line string, succeeds bool, want ...string) string {
		t.Helper()
		out, err := d.cliAs("", strings.Fields(line)...)
		for _, text := range want {
			if (err == nil) != succeeds || !strings.Contains(fmt.Sprint(out, err), text) {
				t.Fatalf("muster %s: got %v, want %q in:\n%s", line, err, text, out)
			}
		}
		return out
	}
	snapshot, passwords := filepath.Join(t.TempDir(), "snapshot"), filepath.Join(t.TempDir(), "passwords")
	leader.asAdmin("cluster", "snapshot", "save", snapshot)
	expect(worker, "cluster secure --admin alice --yes", false, "vote")
	expect(leader, "cluster secure --admin alice", false, "own node on: "+worker.Name, "add --yes")
	expect(leader, "cluster secure --yes", false, "name one with --admin")
	expect(leader, "cluster secure --yes --admin a:b", false, "name:")

	noError(t, os.WriteFile(passwords, []byte("ops password"), 0o600))
	leader.asAdmin("node", "set", leader.Name, "--label", "site=office")
	noError(t, worker.Stop())
	worker.Args = append(worker.Args, "--secrets", passwords, "--attributes", "site:north")
	worker.start()
	leader.awaitText("site on "+worker.Name, "cluster", "secure", "--dry-run")
	leader.awaitText("plain text", "cluster", "secure", "--dry-run")
	expect(leader, "cluster secure --admin alice --yes", false, "plain text", "--force")
	leader.awaitText("is not secured", "doctor", "--dir", leader.Dir)
	expect(leader, "status", true, "never expires")

	words := strings.Fields(expect(leader, "cluster secure --admin alice --yes --force", true, "The token of alice"))
	leader.checkRejectsAnonymous()
	await(t, "the admin at the worker", func() bool {
		_, err := worker.cliAs(words[len(words)-1], "service", "list")
		return err == nil
	})
	expect(worker, "secret list", false, "login")
	expect(leader, "token list", true, "no valid tokens")
	expect(leader, "cluster secure --admin alice --yes", true, "The cluster is secured.")
	leader.awaitText(worker.Name+" is a security risk", "status")

	// On a new machine, only the worker can report that the cluster was secured after the snapshot.
	leader.Kill()
	await(t, "the restore", func() bool {
		out, err := command("cluster", "snapshot", "restore", snapshot, "--dir", t.TempDir(), "--confirm", "muster")
		if err == nil && !bytes.Contains(out, []byte("It stays secured")) {
			t.Fatalf("the restored cluster is not secured:\n%s", out)
		}
		return err == nil
	})
}
