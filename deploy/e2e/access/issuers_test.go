package access

import (
	"bytes"
	"encoding/base64"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

func mustMatch(u e2e.Caller, line, pattern string) {
	u.T.Helper()
	if out := u.Must(strings.Fields(line)...); !regexp.MustCompile(pattern).MatchString(out) {
		u.T.Errorf("muster %s: want %s in:\n%s", line, pattern, out)
	}
}

func TestCredentialsHaveIssuers(t *testing.T) {
	t.Parallel()
	c := e2e.StartClusterWith(t, testbed.Config{Nodes: 3, Workers: 1})
	root, follower, worker := c.Nodes[0].As(""), c.Nodes[1], c.Nodes[2]
	ann := follower.As(follower.As(follower.Token).Must("user", "add", "ann", "--role", "admin"))
	ann.Must("token", "create", "--ttl", "0", "--uses", "5")
	mustMatch(root, "token list", `(?m)no expiry.* ann$`)
	val := worker.As(ann.Must("user", "add", "val", "--role", "viewer", "--group", "/shop"))
	mustMatch(root, "user rm ann", `(?s)Revoked join token.* val +ann +never +muster user token rm`)

	mustMatch(root, "user token policy --max-ttl 30d", `(?s)last longer.* val `)
	root.MustFail("at most 720h", "token", "create", "--ttl", "31d")
	val.AwaitStatus(200)
	next := worker.As(val.Must("user", "token", "replace"))
	val.AwaitStatus(401)
	mustMatch(next, "user token list", `ISSUER\n\w+ +val .* ann$`)
	next.MustFail("does not exist", "user", "token", "rm", follower.Token)
	next.Must("user", "token", "rm", next.UserToken)
	next.AwaitStatus(401)

	root.Must("node", "set", worker.Name, "--label", "vault=yes")
	root.Must("group", "set", "/shop", "--allow", "host-network")
	root.AwaitText("label=vault=yes", "cluster", "audit")
	root.AwaitText("allow=host-network", "cluster", "audit")
}

func TestSnapshotHoldsNoPlantedValue(t *testing.T) {
	t.Parallel()
	d, dir := e2e.StartCluster(t, 1).Nodes[0], t.TempDir()
	d.AsAdmin("cluster", "webhook", "set", "ops", "http://"+d.API()+"/planted-url")
	for _, password := range []string{"planted-old", "planted-new"} {
		d.AsAdmin("node", "settings", "set", "visible-name", "--in-pool", "none",
			`docker_config={"auths":{"r.example":{"username":"u","password":"`+password+`"}}}`)
	}
	const crashing = `{id: crash, cpus: 0.1, mem: 32, cmd: "printf 'plant%s-output' ed; exit 3"}`
	file := filepath.Join(dir, "crash.yaml")
	e2e.NoError(t, os.WriteFile(file, []byte(crashing), 0o600))
	d.AsAdmin("service", "run", "--wait=false", file)
	d.AwaitText("status 3", "task", "failures")
	d.AsAdmin("secret", "key", "rotate")
	d.AwaitText("status 3", "task", "failures")

	d.AsAdmin("cluster", "snapshot", "save", "--unencrypted", filepath.Join(dir, "snapshot"))
	saved, err := os.ReadFile(filepath.Join(dir, "snapshot"))
	e2e.NoError(t, err)
	output := base64.StdEncoding.EncodeToString([]byte("planted-outp"))
	for text, want := range map[string]bool{"visible-name": true, "task-failures": true, "planted": false, output: false} {
		if bytes.Contains(saved, []byte(text)) != want {
			t.Errorf("the snapshot contains %q: got %v", text, !want)
		}
	}

	d.AsAdmin("service", "rm", "crash")
	e2e.Await(t, "the deletion of the failures", func() bool { return !strings.Contains(d.AsAdmin("task", "failures"), "crash") })
}
