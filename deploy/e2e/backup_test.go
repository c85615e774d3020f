package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e/cluster"
)

// backedUpService puts a random number into an empty volume. At each start, it appends that number to a file in a
// directory of the host.
const backedUpService = `
id: /%[1]s
mode: %[2]s
cmd: test -f data/id || od -An -N8 -tx8 /dev/urandom > data/id; cat data/id >> shared/%[1]s; exec sleep 1000
cpus: 0.1
mem: 32
constraints: [[hostname, IS, %[3]s]]
backup: {schedule: "0 0 29 2 *", to: %[4]s, onLoss: %[5]s}
container:
  volumes:
  - {containerPath: data, mode: RW, persistent: {size: 16}}
  - {containerPath: shared, mode: RW, hostPath: %[4]s}
`

// expectStart waits for the n-th start of a backedUpService, and checks whether it has the data of the first.
func (l *ledger) expectStart(service string, n int, original bool) {
	l.t.Helper()
	var ids []string
	await(l.t, fmt.Sprint("start ", n, " of ", service), func() bool {
		text, _ := os.ReadFile(filepath.Join(l.shared, service)) // missing until the first start
		ids = strings.Fields(string(text))
		return len(ids) >= n
	})
	if len(ids) != n || (ids[n-1] == ids[0]) != original {
		l.t.Fatalf("%s has started with the data %q, want %d starts and original=%v", service, ids, n, original)
	}
}

// loseMachine stops a daemon and its tasks, deletes its disk, and removes it from the cluster.
func (l *ledger) loseMachine(d *cluster.Daemon) {
	l.t.Helper()
	noError(l.t, d.Stop())
	_, err := d.Run(l.t.Context(), "purge", "--dir", d.Dir)
	noError(l.t, err)
	noError(l.t, os.RemoveAll(d.Dir))
	l.run("node", "remove", "--force", d.Name)
}

func (l *ledger) replaceMachine(d *cluster.Daemon) {
	l.t.Helper()
	_, err := d.Run(l.t.Context(), "join", l.Token, "--dir", d.Dir, "--name", d.Name, "--no-mdns")
	noError(l.t, err)
	noError(l.t, d.Start())
	l.settled()
}

func TestLostVolumesAreRestoredOnAReplacement_Long(t *testing.T) {
	t.Parallel()
	l := &ledger{t: t, shared: t.TempDir()}
	l.testCluster = clusterOf(t, cluster.Config{Nodes: 2, Voters: 1, Args: []string{"--host-path-volumes", l.shared}})
	shop := l.otherThan(l.settled().Daemon)
	for _, s := range [][3]string{
		{"db", "replicated", "wait"}, {"auto", "replicated", "restore"}, {"till", "global", "wait"},
	} {
		l.run("service", "run", l.file(fmt.Sprintf(backedUpService, s[0], s[1], shop.IP, l.shared, s[2])))
		l.expectStart(s[0], 1, true)
		l.run("volume", "backup", s[0], "--node", shop.Name)
	}
	l.loseMachine(shop)
	await(t, "three lost volumes", func() bool { return len(l.volumes("lost")) == 3 })
	var stored []struct{ Location string }
	parse(t, []byte(l.run("volume", "backups", "db", "-o", "json")), &stored)
	t.Log(l.run("volume", "verify", "db"))

	l.replaceMachine(shop)
	l.expectStart("auto", 2, true)
	if shown := l.run("service", "list"); !strings.Contains(shown, "muster volume restore /db") {
		t.Errorf("the list does not show the remedy:\n%s", shown)
	}
	for start := 2; start <= 3; start++ { // first the lost instance, and then the running one
		t.Log(l.run("volume", "restore", "till", "--node", shop.Name))
		l.expectStart("till", start, true)
	}

	l.expectStart("db", 1, true)
	l.run("service", "wipe", "db", "0")
	l.expectStart("db", 2, false)
	await(t, "a backup of the empty volume", func() bool {
		_, err := command("volume", "backup", "db", "--api", l.api())
		return err == nil
	})
	l.reject("different volumes", "volume", "restore", "db")
	l.run("volume", "restore", "db", "node:"+stored[0].Location)
	l.expectStart("db", 3, true)
	noError(t, os.Truncate(stored[0].Location, 100))
	l.reject("1 of 2 backups failed", "volume", "verify", "db")
}
