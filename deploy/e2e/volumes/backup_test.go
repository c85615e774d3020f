package volumes

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

// loseMachine stops a daemon and its tasks, deletes its disk, and removes it from the cluster.
func (l *ledger) loseMachine(d *testbed.Machine) {
	l.t.Helper()
	e2e.NoError(l.t, d.Stop())
	_, err := d.Run(l.t.Context(), "node", "purge", "--dir", d.Dir)
	e2e.NoError(l.t, err)
	e2e.NoError(l.t, os.RemoveAll(d.Dir))
	l.run("node", "rm", "--force", d.Name)
}

func (l *ledger) replaceMachine(d *testbed.Machine) {
	l.t.Helper()
	token, err := l.Running()[0].CreateJoinToken(l.t.Context())
	e2e.NoError(l.t, err)
	_, err = d.Run(l.t.Context(), "join", token, "--dir", d.Dir, "--name", d.Name, "--no-mdns")
	e2e.NoError(l.t, err)
	e2e.NoError(l.t, d.Start())
	l.AwaitLeader()
}

func TestLostVolumesAreRestoredOnAReplacement_Long(t *testing.T) {
	t.Parallel()
	l := &ledger{t: t, shared: t.TempDir()}
	l.Cluster = e2e.StartClusterWith(t, testbed.Config{Nodes: 2, Voters: 1, Args: []string{"--host-path-volumes", l.shared}})
	shop := l.otherThan(l.AwaitLeader().Machine)
	for _, s := range [][3]string{
		{"db", "replicated", "wait"}, {"auto", "replicated", "restore"}, {"till", "global", "wait"},
	} {
		l.run("service", "run", l.file(fmt.Sprintf(e2e.BackedUpService, s[0], s[1], shop.IP, l.shared, s[2])))
		e2e.ExpectStart(t, l.shared, s[0], 1, true)
		l.run("volume", "backup", s[0], "--node", shop.Name)
	}
	l.loseMachine(shop)
	e2e.Await(t, "three lost volumes", func() bool { return len(l.volumes("lost")) == 3 })
	var stored []struct{ Location string }
	e2e.ParseJSON(t, []byte(l.run("volume", "backups", "db", "-o", "json")), &stored)
	t.Log(l.run("volume", "verify", "db"))

	l.replaceMachine(shop)
	e2e.ExpectStart(t, l.shared, "auto", 2, true)
	if shown := l.run("service", "list"); !strings.Contains(shown, "muster volume restore /db") {
		t.Errorf("the list does not show the remedy:\n%s", shown)
	}
	for start := 2; start <= 3; start++ { // first the lost instance, and then the running one
		t.Log(l.run("volume", "restore", "till", "--node", shop.Name))
		e2e.ExpectStart(t, l.shared, "till", start, true)
	}

	e2e.ExpectStart(t, l.shared, "db", 1, true)
	l.run("service", "wipe", "db", "0")
	e2e.ExpectStart(t, l.shared, "db", 2, false)
	e2e.Await(t, "a backup of the empty volume", func() bool {
		_, err := e2e.TryCLI("volume", "backup", "db", "--api", l.api())
		return err == nil
	})
	l.reject("different volumes", "volume", "restore", "db")
	l.run("volume", "restore", "db", "node:"+stored[0].Location)
	e2e.ExpectStart(t, l.shared, "db", 3, true)
	e2e.NoError(t, os.Truncate(stored[0].Location, 100))
	e2e.Await(t, "a backup of the restored volume", func() bool {
		return strings.Count(l.run("volume", "backups", "db", "-o", "json"), `"location"`) == 3
	})
	l.reject("1 of 3 backups failed", "volume", "verify", "db")
}
