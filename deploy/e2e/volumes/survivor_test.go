//go:build release

package volumes

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

// startShop starts a secured cluster of a voter and a worker.
func startShop(t *testing.T, shared string) (l *ledger, shop *e2e.Node) {
	l = &ledger{t: t, shared: shared}
	l.Cluster = e2e.StartClusterWith(t, testbed.Config{
		Nodes: 2, Voters: 1, Workers: 1, Secured: true, Resources: "cpus:4;mem:1024;disk:500",
		Args: []string{"--host-path-volumes", shared, "--cluster-network", "off"},
	})
	return l, l.Nodes[1]
}

func (l *ledger) withoutBackups(name, mode, host string, size int) string {
	return l.file(strings.NewReplacer("backup:", "#", "size: 16", fmt.Sprint("size: ", size)).Replace(
		fmt.Sprintf(e2e.BackedUpService, name, mode, host, l.shared, "")))
}

func (l *ledger) admitWorker(d *e2e.Node, flags ...string) {
	l.t.Helper()
	var created struct{ Token string }
	e2e.ParseJSON(l.t, []byte(l.run("token", "create", "--role", "worker", "-o", "json")), &created)
	d.CLI(append([]string{"join", created.Token, "--dir", d.Dir, "--name", d.Name, "--no-mdns"}, flags...)...)
	d.MustStart()
	l.awaitOutput("muster node accept", "status")
	l.run("node", "accept", d.Name)
}

func TestShopKeepsItsDataAfterLeavingAndAfterLosingItsCluster(t *testing.T) {
	t.Parallel()
	l, shop := startShop(t, t.TempDir())
	for name, mode := range map[string]string{"db": "replicated", "till": "global"} {
		l.run("service", "run", l.withoutBackups(name, mode, shop.IP, 16))
		e2e.ExpectStart(t, l.shared, name, 1, true)
	}
	out, err := exec.Command(shop.Muster, "node", "leave", "--drain", "--api", shop.API()).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "add --yes") {
		t.Fatalf("without --yes, got %v: %s", err, out)
	}
	out, err = exec.Command(shop.Muster, "node", "leave", "--drain", "--yes", "--api", shop.API()).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "latest data of /db, /till") {
		t.Fatalf("got %v: %s", err, out)
	}
	e2e.Await(t, "the daemon to exit", func() bool { return !shop.Running() })
	l.awaitOutput("/db is waiting for a lost volume", "status")
	l.awaitOutput("/till is waiting for a lost volume", "status")
	l.admitWorker(shop)
	e2e.ExpectStart(t, l.shared, "db", 2, true)
	e2e.ExpectStart(t, l.shared, "till", 2, true)

	l.Nodes[0].Kill()
	shop.Kill()
	exported := filepath.Join(t.TempDir(), "db.tar.zst")
	shop.CLI("volume", "export", "db", exported, "--dir", shop.Dir)
	l, other := startShop(t, l.shared)
	l.run("service", "run", l.withoutBackups("db", "replicated", other.IP, 16))
	e2e.ExpectStart(t, l.shared, "db", 3, false)
	l.run("volume", "restore", "db", exported)
	e2e.ExpectStart(t, l.shared, "db", 4, true)

	shop.Name = "survivor"
	l.admitWorker(shop, "--switch-cluster")
	l.awaitOutput("may have newer data than /db", "status")
	l.run("service", "run", l.withoutBackups("till", "global", shop.IP, 16))
	e2e.ExpectStart(t, l.shared, "till", 3, false)
	l.attachOrphan("till")
	e2e.ExpectStart(t, l.shared, "till", 4, true)
}

func (l *ledger) attachOrphan(service string) {
	var all []struct{ InstanceID, State string }
	e2e.ParseJSON(l.t, []byte(l.run("service", "volumes", service, "-o", "json")), &all)
	for _, v := range all {
		if v.State == "orphaned" {
			l.run("volume", "recover", v.InstanceID, "--index", "0", "--wait=false")
		}
	}
}

func TestShopRestoresAVolumeThatReservesMostOfItsDisk(t *testing.T) {
	t.Parallel()
	l, shop := startShop(t, t.TempDir())
	l.run("service", "run", l.withoutBackups("till", "global", shop.IP, 300))
	e2e.ExpectStart(t, l.shared, "till", 1, true)
	dir, file := t.TempDir(), filepath.Join(t.TempDir(), "till")
	shop.AsAdmin("task", "exec", "till", "--", "sh", "-c", "head -c 2097152 /dev/urandom >data/random")
	l.run("volume", "backup", "till", file)
	e2e.NoError(t, os.Truncate(file, 1<<20)) // after the manifest, so that the restore starts
	l.reject("failed", "volume", "restore", "till", file)
	e2e.ExpectStart(t, l.shared, "till", 1, true)
	e2e.Await(t, "the disk space", func() bool { return len(l.volumes("wiping")) == 0 })
	l.awaitVolumes(0, "trashed") // the partly extracted data was erased

	e2e.NoError(t, os.WriteFile(filepath.Join(dir, "id"), []byte("imported\n"), 0o644))
	e2e.NoError(t, exec.Command("tar", "-C", dir, "-czf", file, ".").Run())
	l.run("volume", "restore", "till", file)
	e2e.ExpectStart(t, l.shared, "till", 2, false)
	if starts, err := os.ReadFile(filepath.Join(l.shared, "till")); !strings.Contains(string(starts), "imported") {
		t.Fatalf("got %q, %v, want the tar file's data", starts, err)
	}
	l.run("volume", "recover", l.retainedCopy())
	e2e.ExpectStart(t, l.shared, "till", 3, true)
	l.run("volume", "rm", l.retainedCopy(), "--erase")

	l.run("service", "wipe", "till", "0")
	e2e.ExpectStart(t, l.shared, "till", 4, false)
	l.run("volume", "undelete", "till")
	l.attachOrphan("till")
	e2e.ExpectStart(t, l.shared, "till", 5, true)
}
