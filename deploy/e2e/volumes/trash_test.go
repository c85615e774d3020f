package volumes

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/isolate/isolatetest"
	"muster/node/client"
)

type listedVolume struct {
	Kind, ID, Node, Lineage, State, Entry string
	Instance                              string `json:"instance_id"`
}

// awaitVolumes waits until `muster volume list` shows n volumes in a state, and returns them.
func (l *ledger) awaitVolumes(n int, state string) (found []listedVolume) {
	l.t.Helper()
	e2e.Await(l.t, "volumes in the state "+state, func() bool {
		var all struct{ Volumes []listedVolume }
		e2e.ParseJSON(l.t, []byte(l.run("volume", "list", "-o", "json")), &all)
		found = slices.DeleteFunc(all.Volumes, func(v listedVolume) bool { return v.State != state })
		return len(found) == n
	})
	return found
}

func TestDeletedVolumesCanBeUndeleted_Long(t *testing.T) {
	t.Parallel()
	l := newLedger(t, 2)
	first := l.lastAck()
	l.run("service", "move", "db", "--to", l.otherThan(l.host()).Name)
	l.run("volume", "rm", l.retainedCopy())
	old, moved := l.awaitVolumes(1, "trashed")[0], l.lastAck()

	current := l.volumes("in use")[0]
	l.definition += "  - {containerPath: files, mode: RW, groupVolume: files}\n"
	l.run("service", "run", l.file(l.definition))
	l.reject("is in use", "volume", "rm", "/files")
	l.run("service", "rm", "db", "--wipe")
	l.run("volume", "rm", "/files")
	l.awaitVolumes(3, "trashed")
	t.Log(l.run("volume", "list"))
	l.reject("name one of them", "volume", "undelete", "db")
	l.run("volume", "undelete", "/files")
	t.Log(l.run("volume", "undelete", strings.TrimPrefix(current.InstanceID, "db.instance-")[:8]))
	l.run("service", "run", l.file(l.definition))
	l.expectNoLoss("stop --wipe and undelete")

	advice := strings.Split(l.run("volume", "undelete", old.Entry), "`")[1]
	l.run(strings.Fields(advice)[1:]...)
	e2e.Await(t, "the attached volume", func() bool { return len(l.awaitWrites()) > 0 })
	l.expectRewind("undelete and attach", first, moved)

	l.run("service", "wipe", "db", current.InstanceID)
	kept := l.awaitVolumes(1, "trashed")[0]
	l.run("service", "rm", "db", "--wipe", "--erase")
	l.awaitVolumes(0, "wiping")
	if left := l.awaitVolumes(1, "trashed")[0]; left != kept {
		t.Errorf("after --erase, the trash holds %v, want only the earlier entry %v", left, kept)
	}
	l.reject("add --erase", "volume", "rm", kept.Entry)
	l.run("volume", "rm", kept.Entry, "--erase")
	for _, m := range l.Machines {
		e2e.NoError(t, os.MkdirAll(filepath.Join(m.Dir, "group-volumes", "_", "files"), 0o755))
	}
	l.reject("add --node", "volume", "rm", "/files")
	l.run("volume", "rm", "/files", "--node", old.Node, "--erase")
	l.awaitVolumes(0, "trashed")
}

func TestWipeFreesAFullNode_Long(t *testing.T) {
	t.Parallel()
	t.Run("leader", func(t *testing.T) { testWipeOnFullNode(t, 1) })
	t.Run("other", func(t *testing.T) { testWipeOnFullNode(t, 2) })
}

// testWipeOnFullNode fills the last node of a cluster.
func testWipeOnFullNode(t *testing.T, nodes int) {
	t.Parallel()
	isolatetest.NeedRoot(t)
	top := t.TempDir()
	dir := filepath.Join(top, fmt.Sprint("node", nodes))
	e2e.NoError(t, os.Mkdir(dir, 0o755))
	isolatetest.SmallDisk(t, dir, "size=64m,mode=755")
	l := &ledger{t: t, shared: t.TempDir()}
	l.Cluster = e2e.StartClusterWith(t, testbed.Config{Nodes: nodes, Dir: top, Args: []string{"--host-path-volumes", l.shared}})
	if l.AwaitLeader(); nodes > 1 {
		l.run("node", "deactivate", "node1")
	}
	l.run("service", "run", l.file(strings.Replace(ledgerService, "SHARED", l.shared, 1)))
	l.awaitWrites()
	before := l.awaitVolumes(1, "in use")[0]
	e2e.NoError(t, os.Remove(filepath.Join(dir, "containers", ".spare"))) // as if another writer had taken that space
	e2e.FillDisk(t, dir)
	e2e.Await(t, "the full disk to be reported", func() bool {
		return strings.Contains(l.run("node", "list", "-o", "json"), "is full")
	})
	l.run("service", "wipe", "db", "0")
	if after := l.awaitVolumes(1, "in use")[0]; after.ID == before.ID {
		t.Errorf("the service still has the volume %s", after.ID)
	}
}

func TestVolumesAndTrashAreLimitedToTheGroup(t *testing.T) {
	t.Parallel()
	c := e2e.StartClusterWith(t, testbed.Config{Nodes: 2, Voters: 1, Args: []string{"--cluster-network", "off"}})
	root := e2e.Caller{Node: c.AwaitLeader()}
	worker := c.OtherNode(root.Node)
	for _, name := range []string{"_shop/a", "_shopping/a", "_shopping/b"} {
		e2e.NoError(t, os.MkdirAll(filepath.Join(worker.Dir, "group-volumes", name), 0o755))
	}
	root.Must("user", "add", "ann", "--role", "admin")
	shop := root.Node.As(root.Must("user", "add", "shop", "--role", "deployer", "--group", "/shop"))
	viewer := worker.As(root.Must("user", "add", "val", "--role", "viewer"))
	viewer.AwaitStatus(http.StatusOK)
	var foreign listedVolume
	e2e.ParseJSON(t, []byte(root.Must("volume", "rm", "/shopping/b", "-o", "json")), &foreign)

	if out := shop.Must("volume", "list"); !strings.Contains(out, "/shop/a") || strings.Contains(out, "shopping") {
		t.Errorf("the deployer of /shop sees:\n%s", out)
	}
	viewer.MustFail("not authorized", "volume", "rm", "/shop/a")
	shop.Must("volume", "rm", "/shop/a")
	shop.Must("volume", "undelete", "shop")
	_, err := root.Deploy(`{"id":"/shop/root","cmd":"x","instances":0,` +
		`"container":{"volumes":[{"containerPath":"v","mode":"RW","groupVolume":"a"}]}}`)
	e2e.NoError(t, err)
	shop.MustFail("ask an admin", "volume", "rm", "/shop/a")
	nodes, err := root.Client(client.Config{Token: shop.UserToken})
	e2e.NoError(t, err)
	for request, want := range map[string]string{
		"DELETE volumes?group=/shopping&path=a&generation=1&":          "limited to group",
		"DELETE volumes?group=/shop&path=../_shopping/a&generation=1&": "expected a relative path",
		"DELETE volumes?group=/shop&path=a&":                           "generation",
		"DELETE volumes?group=/shop&path=a&generation=1&dryRun=true&":  "dryRun",
		"DELETE trash/" + foreign.Entry + "?":                          "limited to group",
		"POST trash/" + foreign.Entry + "/undelete?":                   "limited to group",
	} {
		method, path, _ := strings.Cut(request, " ")
		err := nodes.SendJSON(t.Context(), method, "/muster/v1/"+path+"node="+worker.Name, nil, nil)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", request, err, want)
		}
	}
	worker.Kill()
	if out := root.Must("volume", "list", "-o", "json"); !strings.Contains(out, worker.Name) {
		t.Errorf("the list does not name the unreachable node:\n%s", out)
	}
}

func TestComposeDownCanBeUndone_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.StartComposeCluster(t)
	const services = `db: {<<: *box, volumes: ["data:/v", "files:/f"]}, ` +
		`web: {<<: *box, volumes: ["files:/f", "cache:/v", "./kept:/k"]}`
	const volumes = "data: {}, files: {}, cache: {}"
	trashed := func() int { return strings.Count(string(e2e.CLI(t, "volume", "list")), "trashed") }
	p := e2e.NewComposeProject(t)
	p.Up(services, volumes)
	p.Expect("db", ">/v/table >/f/upload", "")
	p.Expect("web", ">/v/page", "")
	p.Run("down", "--volumes")
	e2e.Await(t, "a volume, a group volume and a directory in the trash", func() bool { return trashed() == 3 })
	e2e.CLI(t, "volume", "undelete", "shop")
	p.Up(services, volumes)
	p.Expect("db", "echo /v/* /f/*", "/v/table /f/upload")
	p.Expect("web", "echo /v/*", "/v/page")
	if p.Run("down", "--volumes", "--erase"); trashed() > 0 {
		t.Error("--erase left entries in the trash")
	}
}
