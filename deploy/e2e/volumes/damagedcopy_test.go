package volumes

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

// ordersService writes its files only to an empty volume. Its arguments are the leader's host and the kind of volume.
const ordersService = `
id: /shop/db
cmd: test -f data/customers || { echo 1 > data/orders; echo $MESOS_TASK_ID > data/customers; }; exec sleep 1000
cpus: 0.1
mem: 64
constraints: [[hostname, UNLIKE, %q]]
standby: {intervalSeconds: 5}
container: {volumes: [{containerPath: data, mode: RW, %s}]}
`

var volumeKinds = map[string]string{"persistent": "persistent: {size: 16}", "group": "groupVolume: data"}

// orders is a cluster that runs ordersService on another node than its only voter.
type orders struct {
	*ledger
	customers string // the content of that file, which differs in a new volume
}

// startOrders returns when the standby copy has both files.
func startOrders(t *testing.T, binary, volume string) orders {
	cluster := e2e.StartClusterWith(t, testbed.Config{Nodes: 3, Voters: 1, Muster: binary})
	o := orders{ledger: &ledger{t: t, Cluster: cluster}}
	o.run("service", "run", o.file(fmt.Sprintf(ordersService, o.Nodes[0].IP, volume)))
	e2e.Await(t, "the files", func() bool {
		out, err := e2e.TryCLI("task", "exec", "--api", o.api(), "shop/db", "--", "cat", "data/customers")
		o.customers = string(out)
		return err == nil && o.customers != ""
	})
	awaitCopy(t, o.run, "shop/db", "standby", time.Now())
	return o
}

func (o orders) nodeWith(state string) *e2e.Node {
	o.t.Helper()
	name := awaitCopy(o.t, o.run, "shop/db", state, time.Time{}).Node
	return o.Nodes[slices.IndexFunc(o.Nodes, func(d *e2e.Node) bool { return d.Name == name || d.IP == name })]
}

// loseSourceAndFile kills the node of the live volume, and deletes a file from the standby copy.
func (o orders) loseSourceAndFile() {
	o.t.Helper()
	standby := o.nodeWith("standby")
	o.nodeWith("live").Kill()
	e2e.NoError(o.t, filepath.WalkDir(standby.Dir, func(name string, _ fs.DirEntry, _ error) error {
		if filepath.Base(name) == "orders" {
			return os.Remove(name)
		}
		return nil // other files come and go
	}))
}

// task returns the ID of the service's task. One that a recovery has left behind does not count.
func (o orders) task() string {
	o.t.Helper()
	var all struct{ Tasks []struct{ ID, State string } }
	e2e.Await(o.t, "one running task", func() bool {
		err := o.Nodes[0].GetJSON(o.t.Context(), "/v2/tasks", &all)
		return err == nil && len(all.Tasks) == 1 && all.Tasks[0].State == "TASK_RUNNING"
	})
	return all.Tasks[0].ID
}

func (o orders) expectFiles(want ...string) {
	o.t.Helper()
	got := e2e.CLI(o.t, "task", "exec", "--api", o.api(), o.task(), "--", "sh", "-c", "ls data; cat data/customers")
	if string(got) != strings.Join(append(want, o.customers), "\n") {
		o.t.Errorf("got %q, want the files %q and the customers %q", got, want, o.customers)
	}
}

const missingOrders = `orders" is missing`

func TestRecoveryStopsAtAMissingFile_Long(t *testing.T) {
	t.Parallel()
	o := startOrders(t, e2e.Binary, volumeKinds["persistent"])
	o.loseSourceAndFile()
	o.reject(missingOrders, "volume", "recover", "shop/db")

	// The next leader learns of the damage from the node.
	o.Nodes[0].Kill()
	o.Nodes[0].MustStart()
	e2e.Await(t, "the damage to be shown", func() bool {
		out, err := e2e.TryCLI("volume", "show", "shop/db", "--api", o.api(), "-o", "json")
		return err == nil && strings.Contains(string(out), "is damaged")
	})
	o.reject("`muster volume recover /shop/db --index 0 --force`", "volume", "recover", "shop/db")

	o.run("volume", "recover", "/shop/db", "--index", "0", "--force")
	o.expectFiles("customers")
}
