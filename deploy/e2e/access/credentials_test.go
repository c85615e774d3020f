package access

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/client"
	"muster/offers/mesos"
)

func TestCredentialsAreRequired_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c := e2e.StartUnsecuredCluster(t, testbed.Config{Nodes: 1})
	d := c.Nodes[0]
	secrets := filepath.Join(t.TempDir(), "secrets")
	if err := os.WriteFile(secrets, []byte("# who may call\nops  sesame\nother secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	d.Kill()
	d.Args = []string{"--secrets", secrets}
	d.MustStart()
	as := func(principal, secret string) map[string]string {
		r := http.Request{Header: http.Header{}}
		r.SetBasicAuth(principal, secret)
		return e2e.Headers("Authorization", r.Header.Get("Authorization"))
	}
	d.AwaitHealthy()
	e2e.Await(t, "a leader", func() bool {
		code, _, _ := e2e.Send(t, http.MethodGet, "http://"+d.API()+"/state", as("ops", "sesame"), nil)
		return code == http.StatusOK
	})
	t.Setenv("MUSTER_PRINCIPAL", "ops")
	t.Setenv("MUSTER_SECRET", "sesame")
	if out := d.CLI("run", "--api", d.API(), "--follow", "--", "echo", "hello"); string(out) != "hello\n" {
		t.Errorf("run: %q", out)
	}
	t.Setenv("MUSTER_SECRET", "wrong")
	if _, err := e2e.TryCLI("node", "list", "-o", "wide", "--api", d.API()); err == nil || !strings.Contains(err.Error(), "401") {
		t.Errorf("muster node list with a wrong secret: got %v, want 401", err)
	}
	// This comes last, because so many wrong secrets lock the principal out for a minute.
	for _, url := range []string{d.API() + "/state", d.API() + "/api/v1/scheduler", d.API() + "/muster/v1/nodes", d.API() + "/files/read", d.API() + "/metrics", d.AgentAPI() + "/state", d.AgentAPI() + "/api/v1"} {
		for name, header := range map[string]map[string]string{
			"nobody": e2e.Headers(), "no secret": as("ops", ""), "a wrong secret": as("ops", "sesam"), "another's secret": as("ops", "secret"), "nobody known": as("me", "secret"),
			"an empty pair": as("", ""), "no base64": e2e.Headers("Authorization", "Basic %%%"), "another scheme": e2e.Headers("Authorization", "Bearer x"),
		} {
			code, got, text := e2e.Send(t, http.MethodPost, "http://"+url, header, strings.NewReader("{}"))
			if code != http.StatusUnauthorized || !strings.HasPrefix(got.Get("WWW-Authenticate"), "Basic realm=") || text == "" {
				t.Errorf("%s as %s: %d %q %q", url, name, code, got.Get("WWW-Authenticate"), text)
			}
		}
	}
}

// With two principals and ACLs in the Mesos format, each principal can do only what the ACLs allow.
func TestACLsRestrictPrincipals(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c := e2e.StartUnsecuredCluster(t, testbed.Config{Nodes: 1})
	d := c.Nodes[0]
	file := filepath.Join(t.TempDir(), "secrets")
	if err := os.WriteFile(file, []byte("ann a\nbob b\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	d.Kill()
	d.Args = []string{"--secrets", file, "--acls", `{"permissive": false,
		"register_frameworks": [{"principals": {"values": ["ann"]}, "roles": {"values": ["web", "web/%"]}}],
		"run_tasks": [{"principals": {"values": ["ann"]}, "users": {"values": ["nobody"]}}],
		"view_frameworks": [{"principals": {"type": "ANY"}, "users": {"type": "ANY"}}], "view_tasks": [{"principals": {"values": ["ann"]}, "users": {"type": "ANY"}}],
		"access_sandboxes": [{"principals": {"values": ["ann"]}, "users": {"values": ["nobody"]}}],
		"teardown_frameworks": [{"principals": {"values": ["ann"]}, "framework_principals": {"values": ["ann"]}}],
		"manage_cluster": [{"principals": {"values": ["ann"]}, "nodes": {"type": "ANY"}}]}`}
	d.MustStart()
	as := func(principal, secret string) {
		t.Setenv("MUSTER_PRINCIPAL", principal)
		t.Setenv("MUSTER_SECRET", secret)
	}
	try := func(refused string, args ...string) {
		t.Helper()
		out, err := e2e.TryCLI(args...)
		if (err == nil) != (refused == "") || err != nil && !strings.Contains(string(out)+err.Error(), refused) {
			t.Errorf("%v: %v\n%s\nwant %q", args, err, out, refused)
		}
	}
	run := func(refused, role, user string) {
		t.Helper()
		try(refused, "run", "--api", d.API(), "--role", role, "--user", user, "--", "true")
	}
	d.AwaitHealthy()
	as("ann", "a")
	run("", "web/shop", "nobody")
	run("not authorized to launch as user 'root'", "web", "root")
	run("not authorized to use role 'db'", "db", "nobody")
	f := e2e.Subscribe(t, d, client.Protobuf, func(info *mesos.FrameworkInfo) { info.Roles = []string{"web"} })
	id := f.Session.FrameworkID().GetValue()
	as("bob", "b")
	run("not authorized to use role 'web'", "web", "nobody")
	try("not authorized to tear down frameworks of principal 'ann'", "framework", "rm", id, "--api", d.API())
	try("not authorized to manage the cluster", "token", "list", "--api", d.API())
	as("ann", "a")
	try("", "token", "list", "--api", d.API())
	try("", "framework", "rm", id, "--api", d.API())
	keep := func(principal, secret string) {
		t.Helper()
		own, err := client.New(client.Config{Address: d.API(), Principal: principal, Secret: secret})
		if err != nil {
			t.Fatal(err)
		}
		defer own.Close()
		err = own.StoreVariable(t.Context(), "/s", client.Variable{Name: "v", Version: principal, Value: []byte(principal)}, "")
		if v, bad := own.Variable(t.Context(), "s/", "v"); err != nil || bad != nil || string(v.Value) != principal {
			t.Errorf("%s keeps %q: %v, %v", principal, v.Value, err, bad)
		}
	}
	keep("ann", "a")
	keep("bob", "b") // each principal has its own variables, even if their names are the same
}
