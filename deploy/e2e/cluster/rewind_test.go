package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

// database logs each of its starts in its volume. Its arguments are its name and its version.
const database = `
name: %s
services:
  db:
    image: box
    command: [sh, -c, 'echo %s >>/data/log; trap exit TERM; sleep 9999 & wait']
    restart: always
    healthcheck: {test: [CMD, sh, -c, ":"], interval: 1m}
    x-muster: {shutdownDelaySeconds: 0}
    volumes: [data:/data]
    deploy: {placement: {constraints: [node.hostname == shop]}}
volumes: {data: {}}
`

func TestOnlyVoterIsRestoredFromAnImage_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	dir := t.TempDir()
	e2e.CreateInternet(t)
	cloud := e2e.PowerOn(t, dir, "cloud", "198.18.0.1", "", nil)
	shop := e2e.PowerOn(t, dir, "shop", "198.18.0.2", "", nil)
	var founded struct{ Token string }
	e2e.ParseJSON(t, cloud.AsRoot("init", "--admin", "admin", "-o", "json"), &founded)
	cloud.Start()
	cloud.AwaitOutput("service list", e2e.Succeeds)
	shop.AsRoot("join", founded.Token)
	shop.Start()
	cloud.AwaitOutput("network check cloud shop", e2e.Succeeds, "packet ok")

	up := func(project, version string) {
		t.Helper()
		file := filepath.Join(dir, project+".yaml")
		e2e.NoError(t, os.WriteFile(file, fmt.Appendf(nil, database, project, version), 0o644))
		cloud.AsRoot("compose", "-f", file, "up", "--timeout", "2m")
	}
	expectData := func() {
		t.Helper()
		for project, want := range map[string]string{"orders": "1", "stock": "1 2"} {
			var out []byte
			e2e.Await(t, "a command in "+project, func() bool {
				var err error
				out, err = cloud.TryAsRoot("task", "exec", project+"/db", "--", "cat", "/data/log")
				return err == nil
			})
			if got := strings.Join(strings.Fields(string(out)), " "); got != want {
				t.Fatalf("%s has logged the starts %q, want %q", project, got, want)
			}
		}
	}
	copyDisk := func(from, to string) {
		t.Helper()
		cloud.StopDaemon()
		e2e.NoError(t, cloud.PowerOff())
		e2e.NoError(t, os.RemoveAll(to))
		e2e.NoError(t, exec.Command("cp", "-a", from, to).Run())
		cloud.PowerOn()
		cloud.StartDaemon()
		cloud.AwaitOutput("service list", e2e.Succeeds)
	}
	first, second := filepath.Join(dir, "first-image"), filepath.Join(dir, "second-image")
	cloud.AsRoot("image", "push", e2e.ComposeImage(t))
	up("stock", "1")
	copyDisk(cloud.Node.Dir, first)
	up("stock", "2")
	up("orders", "1")

	// The restored voter leads in the term that the shop has seen. The user does not wait for the shop.
	copyDisk(first, cloud.Node.Dir)
	if _, err := cloud.TryAsRoot("compose", "-f", filepath.Join(dir, "orders.yaml"), "up", "--timeout", "2m"); err != nil {
		t.Logf("the recovery restarts the node, which can interrupt a command: %v", err)
	}
	const notice = "The voters went back in time"
	cloud.AwaitOutput("status", e2e.AnyExit, notice)
	up("orders", "1")
	expectData()
	cloud.AsRoot("cluster", "recovery", "discard", string(regexp.MustCompile(`rewind-\w+`).Find(cloud.AsRoot("cluster", "recovery"))))

	// The shop has seen a later term, so it ignores the restored voter.
	copyDisk(cloud.Node.Dir, second)
	cloud.StopDaemon()
	cloud.StartDaemon()
	expectData() // the shop has registered
	copyDisk(second, cloud.Node.Dir)
	cloud.AwaitOutput("status", e2e.AnyExit, notice)
	expectData()
}
