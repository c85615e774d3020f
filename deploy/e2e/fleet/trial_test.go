package fleet

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/client"
	"muster/offers/mesos"
)

// restartOnTrial restarts a daemon with a shell script as its staged binary. It writes the files itself, because every
// release must be able to read them in this format.
func restartOnTrial(d *e2e.Node, id, script string) {
	d.T.Helper()
	d.Kill()
	dir, content := filepath.Join(d.Dir, "trial"), []byte("#!/bin/sh\n"+script)
	installed, err := os.ReadFile(d.Muster)
	staged := fmt.Appendf(nil, `{"kind":"binary","id":%q,"binary":"%x","installed":"%x","timeout":%d,`+
		`"faults":{"network":"off, as on all loopback addresses"}}`,
		id, sha256.Sum256(content), sha256.Sum256(installed), time.Hour)
	syscall.ForkLock.RLock() // a concurrent fork would keep the script open for writing, and exec would fail
	err = errors.Join(err, os.MkdirAll(dir, 0o700),
		os.WriteFile(fmt.Sprintf("%s/muster-%x", dir, sha256.Sum256(content)), content, 0o700),
		os.WriteFile(dir+"/staged.json", staged, 0o600))
	syscall.ForkLock.RUnlock()
	if err != nil {
		d.T.Fatal(err)
	}
	d.MustStart()
}

func TestDaemonOnTrial_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartUnsecuredCluster(t, testbed.Config{Nodes: 2}) // a secured cluster needs format 4
	leader, other := c.Nodes[0], c.Nodes[1]
	f := e2e.Subscribe(t, leader, client.Protobuf, nil)
	task := f.Launch(leader.IP, "long", 1, "sleep 1000")[0]
	f.AwaitState(mesos.TaskState_TASK_RUNNING, task)
	framework := f.Session.FrameworkID()
	awaitText := func(file, text string) {
		t.Helper()
		e2e.Await(t, text+" in "+file, func() bool {
			content, err := os.ReadFile(file)
			return err == nil && strings.Contains(string(content), text)
		})
	}
	// With its reports diverted to a file, a daemon stays on trial.
	run, reports := fmt.Sprintf(`exec %q "$@"`, e2e.Binary), t.TempDir()
	leader.Kill()
	restartOnTrial(other, "diverted", run+" 3>"+reports+"/other")
	awaitText(reports+"/other", "cannot reach the leader")
	other.Kill()

	restartOnTrial(leader, "diverted", run+" 3>"+reports+"/leader")
	awaitText(reports+"/leader", "not connected to any other node")
	restartOnTrial(other, "broken", "echo missing library; exit 1")
	awaitText(other.Dir+"/trial/state.json", "missing library")
	awaitText(reports+"/leader", `"healthy":true`)

	restartOnTrial(leader, "good", run)
	awaitText(leader.Dir+"/trial/state.json", "confirmed")
	c.AwaitLeader()
	e2e.Reconcile(t, e2e.Subscribe(t, leader, client.Protobuf, func(info *mesos.FrameworkInfo) { info.Id = framework }), task)
}
