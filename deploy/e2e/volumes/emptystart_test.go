package volumes

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/isolate/isolatetest"
)

func (l *ledger) awaitOutput(want string, args ...string) {
	l.t.Helper()
	e2e.Await(l.t, want, func() bool {
		out, _ := e2e.TryCLI(append(args, "--api", l.api())...) // fails while there is no leader
		return strings.Contains(string(out), want)
	})
}

func TestRebuiltClusterDoesNotStartEmpty_Long(t *testing.T) {
	t.Parallel()
	l := &ledger{t: t, shared: t.TempDir()}
	for _, rebuilt := range []bool{false, true} {
		l.Cluster = e2e.StartClusterWith(t, testbed.Config{Nodes: 1, Args: []string{"--host-path-volumes", l.shared}})
		d := l.AwaitLeader()
		for name, onLoss := range map[string]string{"db": `""`, "auto": "restore", "wiped": "wait", "unwanted": "wait"} {
			l.run("service", "run", "--wait=false", l.file(fmt.Sprintf(e2e.BackedUpService, name, "replicated", d.IP, l.shared, onLoss)))
			if !rebuilt {
				e2e.Await(t, "a backup", func() bool {
					e2e.ExpectStart(t, l.shared, name, 1, true)
					_, err := e2e.TryCLI("volume", "backup", name, "--api", l.api())
					return err == nil
				})
			}
		}
	}
	e2e.ExpectStart(t, l.shared, "auto", 2, true)
	l.awaitOutput("muster volume restore /db", "service", "show", "db")
	l.awaitOutput("muster service wipe /wiped", "service", "show", "wiped")
	changed := fmt.Sprintf(e2e.BackedUpService, "db", "replicated", l.Nodes[0].IP, l.shared, "wait")
	l.run("service", "run", "--wait=false", l.file(strings.Replace(changed, "mem: 32", "mem: 48", 1)))
	l.run("service", "rm", "unwanted", "--wipe")
	l.run("volume", "restore", "db")
	e2e.ExpectStart(t, l.shared, "db", 2, true)
	l.run("service", "wipe", "wiped", "0")
	e2e.ExpectStart(t, l.shared, "wiped", 2, false)
}

func TestNewServiceWaitsForItsBackupDirectory(t *testing.T) {
	t.Parallel()
	l := &ledger{t: t, shared: t.TempDir()}
	l.Cluster = e2e.StartClusterWith(t, testbed.Config{Nodes: 1, Args: []string{"--host-path-volumes", l.shared}})
	store := filepath.Join(l.shared, "backups")
	definition := fmt.Sprintf(e2e.BackedUpService, "db", "replicated", l.AwaitLeader().IP, l.shared, `""`)
	file := l.file(strings.Replace(definition, "to: "+l.shared, "to: "+store, 1))

	l.reject("mkdir -p "+store, "service", "run", file)
	if _, err := os.Stat(filepath.Join(l.shared, "db")); !os.IsNotExist(err) {
		t.Fatalf("the service has started: %v", err)
	}

	e2e.NoError(t, os.Mkdir(store, 0o777))
	l.run("service", "run", file)
	e2e.ExpectStart(t, l.shared, "db", 1, true)
}

func TestReinstalledNodeDoesNotStartOnEmptyGroupVolume_Long(t *testing.T) {
	t.Parallel()
	l := &ledger{t: t, shared: t.TempDir()}
	l.Cluster = e2e.StartClusterWith(t, testbed.Config{Nodes: 2, Voters: 1, Args: []string{"--host-path-volumes", l.shared}})
	shop := l.otherThan(l.AwaitLeader().Machine)
	definition := fmt.Sprintf(e2e.BackedUpService, "db", "replicated", shop.IP, l.shared, "")
	l.run("service", "run", l.file(
		strings.NewReplacer("backup:", "#", "persistent: {size: 16}", "groupVolume: files").Replace(definition)))
	e2e.ExpectStart(t, l.shared, "db", 1, true)
	l.loseMachine(shop)
	l.replaceMachine(shop)
	l.awaitOutput("the volume /files ", "service", "show", "db")
	l.run("volume", "accept", shop.Name, filepath.Join(shop.Dir, "group-volumes", "_", "files"))
	e2e.ExpectStart(t, l.shared, "db", 2, false)
}

// newWholeDiskLedger runs a BackedUpService without backups on a MOUNT disk. Its task fails if it can see the trash,
// and preallocates most of the disk while the file "big" exists.
func newWholeDiskLedger(t *testing.T) *ledger {
	isolatetest.NeedRoot(t)
	l, disk := &ledger{t: t, shared: t.TempDir()}, t.TempDir()
	isolatetest.SmallDisk(t, disk, "size=64m,mode=755")
	l.Cluster = e2e.StartClusterWith(t, testbed.Config{Nodes: 1, Args: []string{"--host-path-volumes", l.shared}, Resources: `[
		{"name":"cpus","type":"SCALAR","scalar":{"value":2}}, {"name":"mem","type":"SCALAR","scalar":{"value":512}},
		{"name":"disk","type":"SCALAR","scalar":{"value":64},"disk":{"source":{"type":"MOUNT","mount":{"root":"` + disk + `"}}}}]`})
	l.definition = strings.NewReplacer("backup:", "#", "size: 16", "size: 16, type: mount", "mem: 32", "mem: 128", "cmd:",
		"cmd: ls -A data | grep muster && exit 1; test ! -e shared/big || fallocate -l 40M data/big || exit 1;",
	).Replace(fmt.Sprintf(e2e.BackedUpService, "db", "replicated", l.AwaitLeader().IP, l.shared, ""))
	l.run("service", "run", l.file(l.definition))
	e2e.ExpectStart(t, l.shared, "db", 1, true)
	return l
}

func TestWholeDiskKeepsTrashUntilItNeedsTheSpace_Long(t *testing.T) {
	t.Parallel()
	l := newWholeDiskLedger(t)
	l.run("service", "wipe", "db", "0")
	e2e.ExpectStart(t, l.shared, "db", 2, false)
	first := l.awaitVolumes(1, "trashed")[0]
	l.reject("wipe it first", "volume", "undelete", first.Entry)
	l.run("service", "rm", "db", "--wipe")
	l.awaitVolumes(2, "trashed")
	l.run("volume", "undelete", first.Entry)
	e2e.NoError(t, os.WriteFile(filepath.Join(l.shared, "big"), nil, 0o644))
	l.run("service", "run", l.file(l.definition))
	e2e.ExpectStart(t, l.shared, "db", 3, true)
	l.run("service", "wipe", "db", "0")
	e2e.ExpectStart(t, l.shared, "db", 4, false)
}
