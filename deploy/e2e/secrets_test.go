package e2e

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

	"muster/deploy/e2e/cluster"
	"muster/isolate/isolatetest"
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
	await(s.t, fmt.Sprintf("%q from muster %s", want, strings.Join(args, " ")), func() bool {
		out, _ := s.run(args...) // fails until the task exists
		return bytes.Contains(out, []byte(want))
	})
}

func (s secretClient) file(content string) string {
	s.t.Helper()
	path := filepath.Join(s.t.TempDir(), "file.json")
	noError(s.t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func (s secretClient) definition(o object) string {
	s.t.Helper()
	text, err := json.Marshal(o)
	noError(s.t, err)
	return s.file(string(text))
}

func (s secretClient) setPassword(want, suffix string, flags ...string) {
	s.t.Helper()
	s.must(want, append([]string{"secret", "set", "/shop/pw", "--from-file", s.file(secretMarker + suffix + "\n")}, flags...)...)
}

// passwordService returns a service that prints the end of the secret /shop/pw.
func passwordService(id, host string) object {
	return object{
		"id": id, "cpus": 0.05, "mem": 32, "cmd": printPassword + "; exec sleep 1000",
		"constraints": [][]string{{"hostname", "IS", host}},
		"secrets":     object{"pw": object{"source": "/shop/pw"}}, "env": object{"PW": object{"secret": "pw"}},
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
	c := clusterOf(t, cluster.Config{Nodes: 3, Args: []string{"--record", recordings, "--record-effects"}})
	leader := c.settled()
	d := c.other(leader)
	s := secretClient{t, func(args ...string) ([]byte, error) {
		return command(append([]string{args[0], "--api", d.API()}, args[1:]...)...)
	}}

	web := passwordService("/shop/web", d.IP)
	web["cmd"] = printPassword + `; wc -c <pw; stat -c '%a %u' pw; conf/run; wc -c <conf/a/big; exec sleep 1000`
	web["secrets"] = object{"pw": object{"source": "/shop/pw", "mode": "0440", "uid": 70}}
	web["configs"] = object{"conf": object{"source": "/shop/conf"}}
	web["container"] = object{"volumes": []object{{"containerPath": "pw", "secret": "pw"}, {"containerPath": "conf", "config": "conf"}}}
	web["healthChecks"] = []object{{
		"protocol": "COMMAND", "command": object{"value": `test "$PW" = "$(cat pw)"`}, "intervalSeconds": 1, "delaySeconds": 0,
	}}
	webFile := s.definition(web)
	s.mustFail("secret /shop/pw does not exist", "service", "run", webFile)
	s.setPassword("version 1 (scope: group /shop)", "one")
	s.mustFail("config /shop/conf does not exist", "service", "run", webFile)
	s.mustFail("service /blog/web may not use secret /shop/pw", "service", "run", s.definition(passwordService("/blog/web", d.IP)))

	conf := t.TempDir()
	noError(t, os.Mkdir(filepath.Join(conf, "a"), 0o700))
	noError(t, os.WriteFile(filepath.Join(conf, "a", "big"), bytes.Repeat([]byte{0xff, 0, 1}, 1<<20), 0o600))
	noError(t, os.WriteFile(filepath.Join(conf, "run"), []byte("#!/bin/sh\necho script"), 0o700))
	s.must("version 1", "config", "set", "/shop/conf", "--from-file", conf)
	s.must("echo script", "config", "show", "/shop/conf", "run")
	s.must("", "service", "run", webFile)
	s.await("got one\n28\n440 70\nscript\n3145728\n", "service", "logs", "/shop/web")
	for _, n := range c.nodes {
		if stored := storedSecrets(n.Dir); len(stored) > 0 != (n == d) {
			t.Errorf("%s stores %q, and the task runs on %s", n.Name, stored, d.Name)
		}
	}

	// Rotation.
	first := d.service("shop/web").Tasks[0].ID
	s.setPassword("no service restarts", "one")
	s.setPassword("would restart: /shop/web", "two", "--dry-run")
	s.must("secrets.pw.resolvedVersion: 1 => 2", "service", "plan", webFile, "--secret", "/shop/pw")
	if now := d.service("shop/web"); len(now.Deployments) > 0 || now.Tasks[0].ID != first {
		t.Errorf("the service changed: %+v", now)
	}
	s.setPassword("restarting: /shop/web", "two")
	s.await("got two", "service", "logs", "/shop/web")
	s.mustFail("muster secret rollback /shop/pw", "service", "rollback", "/shop/web")
	s.mustFail("in use by service /shop/web", "secret", "rm", "/shop/pw")
	s.mustFail("service /shop/web would break", "secret", "scope", "/shop/pw", "--group", "/blog")

	// A job and a pod, after a failover. The pod's image needs credentials, and runs as a user other than root.
	leader.Kill()
	c.settled()
	s.must("", "job", "run", s.definition(object{"id": "shop.report", "run": object{
		"cpus": 0.05, "mem": 32, "cmd": printPassword, "secrets": object{"pw": object{"source": "/shop/pw"}}, "env": web["env"],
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
	s.must("", "service", "run", s.definition(object{
		"id": "/shop/pod", "secrets": object{"pull": object{"source": "/shop/registry"}}, "configs": web["configs"],
		"volumes": []object{{"name": "conf", "config": "conf"}},
		"containers": []object{{
			"name": "main", "resources": object{"cpus": 0.05, "mem": 64},
			"image":        object{"kind": "DOCKER", "id": image, "pullConfig": object{"secret": "pull"}},
			"volumeMounts": []object{{"name": "conf", "mountPath": "/etc/app/conf"}},
		}},
	}))
	s.await("echo script", "service", "logs", "/shop/pod")

	// Another framework can use the secrets of its role, and cannot pose as the service scheduler.
	s.must("scope: role spark", "secret", "set", "spark-key", "--role", "spark", "--from-file", s.file(secretMarker+"spark"))
	f := subscribe(t, d, client.JSON, func(info *mesos.FrameworkInfo) { info.Name, info.Roles = new("marathon"), []string{"spark"} })
	o := f.offer(d.IP)
	withSecret := func(id, name string) *mesos.TaskInfo {
		info := task(o, id, printPassword)
		info.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new("MARATHON_APP_ID"), Value: new("/shop/web")}}}
		info.Command.Environment = &mesos.Environment{Variables: []*mesos.Environment_Variable{{
			Name: new("PW"), Type: mesos.Environment_Variable_SECRET.Enum(),
			Secret: &mesos.Secret{Type: mesos.Secret_REFERENCE.Enum(), Reference: &mesos.Secret_Reference{Name: &name}},
		}}}
		return info
	}
	f.convert(o, client.Launch(withSecret("allowed", "spark-key"), withSecret("shop_web.1", "secret:/shop/pw?version=2")))
	f.in(mesos.TaskState_TASK_FINISHED, "allowed")
	d.awaitOutput(f.id(), "allowed", "stdout", "got spark\n")
	f.in(mesos.TaskState_TASK_FAILED, "shop_web.1")
	if message := f.status("shop_web.1").GetMessage(); !strings.Contains(message, "limited to group /shop") {
		t.Errorf("unexpected reason: %s", message)
	}

	snapshot := filepath.Join(t.TempDir(), "backup")
	s.must("muster secret key export", "snapshot", "save", snapshot)
	s.must("/shop/web, job shop.report", "secret", "list")
	wantNoPlaintextIn(t, snapshot, recordings)
	for _, n := range c.nodes {
		wantNoPlaintextIn(t, n.Dir, n.Log)
	}
	for _, path := range []string{"/state", "/v2/apps", "/v2/pods", "/v1/jobs", "/muster/v1/secrets/shop/pw"} {
		var body json.RawMessage
		if noError(t, d.GetJSON(t.Context(), path, &body)); containsMarker(body) {
			t.Errorf("%s contains a secret", path)
		}
	}

	s.must("", "service", "stop", "/shop/web")
	s.must("", "service", "stop", "/shop/pod")
	s.must("", "job", "remove", "shop.report")
	s.must("removed", "secret", "rm", "/shop/pw", "/shop/registry")
	for _, n := range c.nodes {
		await(t, n.Name+" to delete its copies", func() bool { return len(storedSecrets(n.Dir)) == 0 })
	}
}

// A node that reboots while it is cut off restarts its task with the secret. A snapshot restores the secrets on a new
// machine only together with the exported key.
func TestSecretsSurviveRebootAndRestore_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	c, till, _ := newShopCompany(t)
	s := secretClient{t, c.cloud.muster}
	s.setPassword("version 1", "one")
	web := passwordService("/shop/web", till.name)
	web["cmd"] = `echo "$(cut -d- -f4 pw) ${PW##*-}" >>starts; exec sleep 1000`
	web["container"] = object{"volumes": []object{{"containerPath": "pw", "secret": "pw"}}}
	s.must("", "service", "run", s.definition(web))
	awaitStarts := func(n int) {
		t.Helper()
		await(t, fmt.Sprint("start ", n, " of the task"), func() (found bool) {
			_ = filepath.WalkDir(till.dir, func(path string, _ fs.DirEntry, _ error) error { // files come and go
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
	s.must("", "snapshot", "save", snapshot)
	c.cloud.kill()
	till.kill()
	noError(t, till.PowerOff())
	till.boot()
	till.startDaemon(till.args...)
	awaitStarts(2)
	wantNoPlaintextIn(t, till.dir, c.cloud.dir, backups)

	spare := newMachine(t, filepath.Dir(c.cloud.dir), "spare", "198.18.0.9")
	spare.cut(netip.MustParseAddr("198.18.0.1"))
	if out := spare.runLocal("snapshot", "restore", snapshot, "--confirm", "muster"); !bytes.Contains(out, []byte("secret key import")) {
		t.Errorf("the output does not mention the key: %s", out)
	}
	spare.begin()
	s = secretClient{t, spare.muster}
	s.await("/shop/pw", "secret", "list")
	s.mustFail("locked", "secret", "set", "/shop/pw", "--from-file", s.file("other"))
	s.must("unlocked", "secret", "key", "import", key)
	s.must("", "service", "run", s.definition(passwordService("/shop/new", spare.name)))
	s.await("got one", "service", "logs", "/shop/new")
}
