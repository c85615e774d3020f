package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/deploy/e2e/hosts"
	"muster/isolate/isolatetest"
	"muster/node/client"
	"muster/offers/mesos"
)

// With default settings, task names resolve both on the host network and on a container network.
func TestTasksFindEachOtherByName(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	all := machines(t, nil, "koeln", "bonn")
	settle(t, all)
	f := subscribe(t, all[0].daemon, client.Protobuf, func(info *mesos.FrameworkInfo) {
		info.Name = proto.String("shop")
	})
	f.launchAt("bonn", "web", "exec sleep 1000")
	f.in(mesos.TaskState_TASK_RUNNING, "web")
	const look = "until getent ahostsv4 web.shop.mesos; do sleep 0.1; done; exec sleep 1000"
	f.launchAt("koeln", "host", look)
	f.launchAt("koeln", "own", look, in(&mesos.NetworkInfo{Name: proto.String("muster")}))
	for _, task := range []string{"host", "own"} {
		await(t, task+" to find the web", func() bool { return strings.Contains(all[0].runWithInput("", "logs", task), all[1].address) })
	}
}

// Names must resolve to the machine's LAN address. The test uses a 192.168.x LAN, whose addresses sort after those of
// the container bridges.
func TestNamesResolveToTheLANAddressDespiteBridges(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	dir := t.TempDir()
	wan(t)
	all := []*machine{newMachine(t, dir, "koeln", "192.168.1.10"), newMachine(t, dir, "bonn", "192.168.1.11")}
	bonn := all[1]
	if err := bonn.Do(func() error { return hosts.Bridge("docker0", "172.17.0.1/16") }); err != nil {
		t.Fatal(err)
	}
	foundCluster(t, all)
	settle(t, all)
	f := subscribe(t, all[0].daemon, client.Protobuf, func(info *mesos.FrameworkInfo) {
		info.Name = proto.String("shop")
	})
	f.launchAt("bonn", "web", "exec sleep 1000")
	f.launchAt("bonn", "bridged", "exec sleep 1000", in(&mesos.NetworkInfo{Name: proto.String("muster")}))
	f.in(mesos.TaskState_TASK_RUNNING, "web", "bridged")

	// Restart the daemon so that it sees the new device immediately. A running daemon would take a minute to notice it.
	if err := bonn.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := bonn.cmd.Wait(); err != nil {
		t.Fatal(err)
	}
	bonn.begin()
	settle(t, all)
	for _, m := range all {
		want := fmt.Sprintf(`[{"host":"web.shop.mesos.","ip":%q}]`, bonn.address)
		await(t, m.name+" to resolve web", func() bool {
			return strings.TrimSpace(m.httpGet("/v1/hosts/web.shop.mesos")) == want
		})
		if nodes := m.httpGet("/muster/v1/nodes"); strings.Contains(nodes, "/ip4/172.") {
			t.Errorf("node %s lists the address of a container bridge, which must not be announced: %s", m.name, nodes)
		}
	}
	if tasks := bonn.httpGet("/tasks"); !strings.Contains(tasks, fmt.Sprintf(`"ip_address":%q`, bonn.address)) {
		t.Errorf("the task in the host's network does not report %s: %s", bonn.address, tasks)
	}
}

// Each instance looks up its own name, as a member of a replicated database does.
func TestInstancesResolveTheirOwnNames(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	all := machines(t, nil, "koeln", "bonn")
	settle(t, all)
	for _, definition := range []string{
		`{"id": "/shop/db", "instances": 2, "cpus": 0.01, "mem": 32, "constraints": [["hostname", "UNIQUE"]],
			"cmd": "until getent hosts $MUSTER_INSTANCE.db-shop.marathon.mesos; do sleep 0.1; done; exec sleep 1000"}`,
		`{"id": "/shop/pod", "containers": [{"name": "main", "resources": {"cpus": 0.01, "mem": 32}, "exec": {"command":
			{"shell":
			"until getent hosts $MUSTER_INSTANCE.pod.shop.marathon.mesos; do sleep 0.1; done; exec sleep 1000"}}}]}`,
	} {
		t.Log(all[0].runWithInput(definition, "service", "run", "-"))
	}
	for service, names := range map[string][]string{
		"/shop/db": {"0.db-shop", "1.db-shop"}, "/shop/pod": {"0.pod.shop"},
	} {
		for _, name := range names {
			await(t, name+" to resolve in its task", func() bool {
				return strings.Contains(all[0].runWithInput("", "service", "logs", service), name+".marathon.mesos")
			})
		}
	}
	await(t, "each instance to have its own address", func() bool {
		both := all[1].httpGet("/v1/hosts/0.db-shop.marathon.mesos") + all[1].httpGet("/v1/hosts/1.db-shop.marathon.mesos")
		return strings.Count(both, all[0].address) == 1 && strings.Count(both, all[1].address) == 1
	})
}

// A worker can resolve names and serve its metrics without fetching the full cluster state from the leader.
func TestWorkerOfLargeClusterResolvesNamesWithoutTheView_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	voter := machines(t, nil, "koeln")[0]
	// Restart the voter to make the leader treat the cluster as large. For ten minutes after a restart, the leader
	// assumes that the cluster still has its previous size.
	voter.kill()
	if err := os.WriteFile(filepath.Join(voter.dir, "identity", "heard.json"), []byte(`{"size":40}`), 0o600); err != nil {
		t.Fatal(err)
	}
	voter.begin()
	settle(t, []*machine{voter})
	var join struct{ Token string }
	parse(t, voter.must("token", "create", "--role", "worker", "-o", "json"), &join)
	worker := newMachine(t, filepath.Dir(voter.dir), "trier", "198.18.0.3")
	worker.runLocal("join", join.Token)
	worker.begin()
	settle(t, []*machine{voter, worker})
	f := subscribe(t, voter.daemon, client.Protobuf, func(info *mesos.FrameworkInfo) { info.Name = new("shop") })
	f.launchAt("koeln", "web", "exec sleep 1000")
	f.launchAt("trier", "client", "until getent ahostsv4 web.shop.mesos; do sleep 0.1; done; exec sleep 1000")
	f.in(mesos.TaskState_TASK_RUNNING, "web", "client")
	await(t, "the worker's task to find web", func() bool {
		return strings.Contains(voter.runWithInput("", "logs", "client"), voter.address)
	})
	replicated := func() bool {
		worker.httpGet("/metrics")
		var metrics map[string]float64
		parse(t, []byte(worker.httpGet("/metrics/snapshot")), &metrics)
		return metrics["mesh/view/bytes_received"] > 0
	}
	replicated() // this call may affect the metric, so check the result of a second call
	if replicated() {
		t.Error("the worker replicates the cluster state, but should not need it for DNS")
	}
	if worker.httpGet("/state"); !replicated() {
		t.Error("expected the worker to start replicating the cluster state after a /state request")
	}
	voter.kill()
	await(t, "the worker to lose its leader", func() bool { return worker.members().LeaderName() == "" })
	if got := worker.httpGet("/v1/hosts/web.shop.mesos"); !strings.Contains(got, voter.address) {
		t.Errorf("with a voter down, web.shop.mesos resolves to %s, want %s", got, voter.address)
	}
}
