package access

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/isolate/isolatetest/registry"
	"muster/node/client"
	"muster/offers/mesos"
)

// secretMarker begins the value of every secret in these tests. Tasks print only the rest of a value.
const (
	secretMarker  = "plaintext-marker-7f3a9c-"
	printPassword = `echo "got ${PW##*-}"`
)

// secretClient runs commands against one node, and checks that none of them prints a secret.
type secretClient struct {
	t   *testing.T
	run func(args ...string) ([]byte, error)
}

func (s secretClient) must(want string, args ...string) string {
	s.t.Helper()
	out, err := s.run(args...)
	if err != nil || !bytes.Contains(out, []byte(want)) || containsMarker(out) {
		s.t.Fatalf("muster %s: got %s, %v; want %q", strings.Join(args, " "), out, err, want)
	}
	return string(out)
}

func (s secretClient) mustFail(want string, args ...string) {
	s.t.Helper()
	out, err := s.run(args...)
	if err == nil || !strings.Contains(err.Error(), want) || containsMarker([]byte(err.Error())) {
		s.t.Fatalf("muster %s: got %s, %v; want an error with %q", strings.Join(args, " "), out, err, want)
	}
}

func (s secretClient) await(want string, args ...string) {
	s.t.Helper()
	e2e.Await(s.t, fmt.Sprintf("%q from muster %s", want, strings.Join(args, " ")), func() bool {
		out, _ := s.run(args...) // fails until the task exists
		return bytes.Contains(out, []byte(want))
	})
}

func (s secretClient) file(content string) string {
	s.t.Helper()
	path := filepath.Join(s.t.TempDir(), "file.json")
	e2e.NoError(s.t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func (s secretClient) definition(o e2e.Object) string {
	s.t.Helper()
	text, err := json.Marshal(o)
	e2e.NoError(s.t, err)
	return s.file(string(text))
}

func (s secretClient) setPassword(want, suffix string, flags ...string) {
	s.t.Helper()
	s.must(want, append([]string{"secret", "set", "/shop/pw", "--from-file", s.file(secretMarker + suffix + "\n")}, flags...)...)
}

// passwordService returns a service that prints the end of the secret /shop/pw.
func passwordService(id, host string) e2e.Object {
	return e2e.Object{
		"id": id, "cpus": 0.05, "mem": 32, "cmd": printPassword + "; exec sleep 1000",
		"constraints": [][]string{{"hostname", "IS", host}},
		"secrets":     e2e.Object{"pw": e2e.Object{"source": "/shop/pw"}}, "env": e2e.Object{"PW": e2e.Object{"secret": "pw"}},
	}
}

// containsMarker looks for the marker as text, and in base64 at every alignment.
func containsMarker(data []byte) bool {
	for i := range 3 {
		if bytes.Contains(data, []byte(base64.StdEncoding.EncodeToString([]byte(secretMarker[i:i+21])))) {
			return true
		}
	}
	return bytes.Contains(data, []byte(secretMarker))
}

func wantNoPlaintextIn(t *testing.T, paths ...string) {
	t.Helper()
	for _, root := range paths {
		files := 0
		_ = filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error { // files come and go
			if err == nil && e.Type().IsRegular() {
				files++
				if data, _ := os.ReadFile(path); containsMarker(data) {
					t.Errorf("%s contains a secret in plain text", path)
				}
			}
			return nil
		})
		if files == 0 {
			t.Errorf("found no files in %s", root)
		}
	}
}

func storedSecrets(nodeDir string) []string {
	found, _ := filepath.Glob(filepath.Join(nodeDir, "secrets", "*")) // the pattern is valid
	return found
}

func TestSecretsReachOnlyTheirTasks_Long(t *testing.T) {
	t.Parallel()
	recordings := t.TempDir()
	c := e2e.StartClusterWith(t, testbed.Config{Nodes: 3, Args: []string{"--record", recordings, "--record-effects"}})
	leader := c.AwaitLeader()
	d := c.OtherNode(leader)
	s := secretClient{t, func(args ...string) ([]byte, error) {
		return e2e.TryCLI(append([]string{args[0], "--api", d.API()}, args[1:]...)...)
	}}

	web := passwordService("/shop/web", d.IP)
	web["cmd"] = printPassword + `; wc -c <pw; stat -c '%a %u' pw; conf/run; wc -c <conf/a/big; exec sleep 1000`
	web["secrets"] = e2e.Object{"pw": e2e.Object{"source": "/shop/pw", "mode": "0440", "uid": 70}}
	web["configs"] = e2e.Object{"conf": e2e.Object{"source": "/shop/conf"}}
	web["container"] = e2e.Object{"volumes": []e2e.Object{{"containerPath": "pw", "secret": "pw"}, {"containerPath": "conf", "config": "conf"}}}
	web["healthChecks"] = []e2e.Object{{
		"protocol": "COMMAND", "command": e2e.Object{"value": `test "$PW" = "$(cat pw)"`}, "intervalSeconds": 1, "delaySeconds": 0,
	}}
	webFile := s.definition(web)
	s.mustFail("secret /shop/pw does not exist", "service", "run", webFile)
	s.setPassword("version 1 (scope: group /shop)", "one")
	s.mustFail("config /shop/conf does not exist", "service", "run", webFile)
	s.mustFail("service /blog/web may not use secret /shop/pw", "service", "run", s.definition(passwordService("/blog/web", d.IP)))

	conf := t.TempDir()
	e2e.NoError(t, os.Mkdir(filepath.Join(conf, "a"), 0o700))
	e2e.NoError(t, os.WriteFile(filepath.Join(conf, "a", "big"), bytes.Repeat([]byte{0xff, 0, 1}, 1<<20), 0o600))
	e2e.NoError(t, os.WriteFile(filepath.Join(conf, "run"), []byte("#!/bin/sh\necho script"), 0o700))
	s.must("version 1", "config", "set", "/shop/conf", "--from-file", conf)
	s.must("echo script", "config", "show", "/shop/conf", "run")
	s.must("", "service", "run", webFile)
	s.await("got one\n28\n440 70\nscript\n3145728\n", "service", "logs", "/shop/web")
	for _, n := range c.Nodes {
		if stored := storedSecrets(n.Dir); len(stored) > 0 != (n == d) {
			t.Errorf("%s stores %q, and the task runs on %s", n.Name, stored, d.Name)
		}
	}

	// Rotation.
	first := d.Service("shop/web").Tasks[0].ID
	s.setPassword("no service restarts", "one")
	s.setPassword("would restart: /shop/web", "two", "--dry-run")
	s.must("secrets.pw.resolvedVersion: 1 => 2", "service", "run", "--dry-run", webFile, "--secret", "/shop/pw")
	if now := d.Service("shop/web"); len(now.Deployments) > 0 || now.Tasks[0].ID != first {
		t.Errorf("the service changed: %+v", now)
	}
	s.setPassword("restarting: /shop/web", "two")
	s.await("got two", "service", "logs", "/shop/web")
	s.mustFail("muster secret rollback /shop/pw", "service", "rollback", "/shop/web")
	s.mustFail("in use by service /shop/web", "secret", "rm", "/shop/pw")
	s.mustFail("service /shop/web would break", "secret", "scope", "/shop/pw", "--group", "/blog")

	// A job and a pod, after a failover. The pod's image needs credentials, and runs as a user other than root.
	leader.Kill()
	c.AwaitLeader()
	s.must("", "job", "run", s.definition(e2e.Object{"id": "shop.report", "run": e2e.Object{
		"cpus": 0.05, "mem": 32, "cmd": printPassword, "secrets": e2e.Object{"pw": e2e.Object{"source": "/shop/pw"}}, "env": web["env"],
	}}))
	s.must("", "job", "start", "shop.report")
	s.await("got two", "job", "logs", "shop.report")
	r := registry.New(t)
	image := r.Push("private/look:1", registry.LookImage(t, v1.Config{
		Cmd: []string{"/look", "cat", "/etc/app/conf/run", "--", "sleep"}, User: "700:700",
	}))
	r.RequireAuth("ann:" + secretMarker)
	s.must("", "secret", "set", "/shop/registry", "--from-file",
		s.file(registry.DockerConfig(r.Host, "ann:"+secretMarker)))
	s.must("", "service", "run", s.definition(e2e.Object{
		"id": "/shop/pod", "secrets": e2e.Object{"pull": e2e.Object{"source": "/shop/registry"}}, "configs": web["configs"],
		"volumes": []e2e.Object{{"name": "conf", "config": "conf"}},
		"containers": []e2e.Object{{
			"name": "main", "resources": e2e.Object{"cpus": 0.05, "mem": 64},
			"image":        e2e.Object{"kind": "DOCKER", "id": image, "pullConfig": e2e.Object{"secret": "pull"}},
			"volumeMounts": []e2e.Object{{"name": "conf", "mountPath": "/etc/app/conf"}},
		}},
	}))
	s.await("echo script", "service", "logs", "/shop/pod")

	// Another framework can use the secrets of its role, and cannot pose as the service scheduler.
	s.must("scope: role spark", "secret", "set", "spark-key", "--role", "spark", "--from-file", s.file(secretMarker+"spark"))
	f := e2e.Subscribe(t, d, client.JSON, func(info *mesos.FrameworkInfo) { info.Name, info.Roles = new("marathon"), []string{"spark"} })
	o := f.TakeOffer(d.IP)
	withSecret := func(id, name string) *mesos.TaskInfo {
		info := e2e.ShellTask(o, id, printPassword)
		info.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new("MARATHON_APP_ID"), Value: new("/shop/web")}}}
		info.Command.Environment = &mesos.Environment{Variables: []*mesos.Environment_Variable{{
			Name: new("PW"), Type: mesos.Environment_Variable_SECRET.Enum(),
			Secret: &mesos.Secret{Type: mesos.Secret_REFERENCE.Enum(), Reference: &mesos.Secret_Reference{Name: &name}},
		}}}
		return info
	}
	f.ApplyOperations(o, client.Launch(withSecret("allowed", "spark-key"), withSecret("shop_web.1", "secret:/shop/pw?version=2")))
	f.AwaitState(mesos.TaskState_TASK_FINISHED, "allowed")
	d.AwaitSandboxFile(f.ID(), "allowed", "stdout", "got spark\n")
	f.AwaitState(mesos.TaskState_TASK_FAILED, "shop_web.1")
	if message := f.Status("shop_web.1").GetMessage(); !strings.Contains(message, "limited to group /shop") {
		t.Errorf("unexpected reason: %s", message)
	}

	snapshot := filepath.Join(t.TempDir(), "backup")
	s.must("muster secret key export", "cluster", "snapshot", "save", "--unencrypted", snapshot)
	s.must("/shop/web, job shop.report", "secret", "list")
	wantNoPlaintextIn(t, snapshot, recordings)
	for _, n := range c.Nodes {
		wantNoPlaintextIn(t, n.Dir, n.Log)
	}
	for _, path := range []string{"/state", "/v2/apps", "/v2/pods", "/v1/jobs", "/muster/v1/secrets/shop/pw"} {
		var body json.RawMessage
		if e2e.NoError(t, d.GetJSON(t.Context(), path, &body)); containsMarker(body) {
			t.Errorf("%s contains a secret", path)
		}
	}

	s.must("", "service", "rm", "/shop/web")
	s.must("", "service", "rm", "/shop/pod")
	s.must("", "job", "rm", "shop.report")
	s.must("removed", "secret", "rm", "/shop/pw", "/shop/registry")
	for _, n := range c.Nodes {
		e2e.Await(t, n.Name+" to delete its copies", func() bool { return len(storedSecrets(n.Dir)) == 0 })
	}
}

// A node that reboots while it is cut off restarts its task with the secret. A snapshot restores the secrets on a new
// machine only together with the exported key.
func TestSecretsSurviveRebootAndRestore_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c, till, _ := e2e.StartShopCompany(t)
	s := secretClient{t, c.Cloud.TryCLI}
	s.setPassword("version 1", "one")
	web := passwordService("/shop/web", till.Name)
	web["cmd"] = `echo "$(cut -d- -f4 pw) ${PW##*-}" >>starts; exec sleep 1000`
	web["container"] = e2e.Object{"volumes": []e2e.Object{{"containerPath": "pw", "secret": "pw"}}}
	s.must("", "service", "run", s.definition(web))
	awaitStarts := func(n int) {
		t.Helper()
		e2e.Await(t, fmt.Sprint("start ", n, " of the task"), func() (found bool) {
			_ = filepath.WalkDir(till.Node.Dir, func(path string, _ fs.DirEntry, _ error) error { // files come and go
				if filepath.Base(path) == "starts" {
					text, _ := os.ReadFile(path)
					found = found || string(text) == strings.Repeat("one one\n", n)
				}
				return nil
			})
			return found
		})
	}
	awaitStarts(1)

	backups := t.TempDir()
	snapshot, key := filepath.Join(backups, "snapshot"), filepath.Join(backups, "key")
	s.must("", "secret", "key", "export", key)
	s.must("", "cluster", "snapshot", "save", "--unencrypted", snapshot)
	c.Cloud.Node.Kill()
	till.Node.Kill()
	e2e.NoError(t, till.PowerOff())
	till.PowerOn()
	till.StartDaemon(till.Args...)
	awaitStarts(2)
	wantNoPlaintextIn(t, till.Node.Dir, c.Cloud.Node.Dir, backups)

	spare := e2e.NewMachine(t, filepath.Dir(c.Cloud.Node.Dir), "spare", "198.18.0.9")
	spare.PartitionFrom(netip.MustParseAddr("198.18.0.1"))
	if out := spare.AsRoot("cluster", "snapshot", "restore", snapshot, "--confirm", "muster"); !bytes.Contains(out, []byte("secret key import")) {
		t.Errorf("the output does not mention the key: %s", out)
	}
	spare.Node.Token = c.Cloud.Node.Token
	spare.Start()
	s = secretClient{t, spare.TryCLI}
	s.await("/shop/pw", "secret", "list")
	s.mustFail("locked", "secret", "set", "/shop/pw", "--from-file", s.file("other"))
	s.must("unlocked", "secret", "key", "import", key)
	s.must("", "service", "run", s.definition(passwordService("/shop/new", spare.Name)))
	s.await("got one", "service", "logs", "/shop/new")
}
