package network

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed/hosts"
	"muster/node/client"
	"muster/offers/mesos"
)

// With default settings, task names resolve both on the host network and on a container network.
func TestTasksFindEachOtherByName(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	all := e2e.StartMachines(t, nil, "koeln", "bonn")
	e2e.AwaitLeader(t, all)
	f := e2e.Subscribe(t, all[0].Node, client.Protobuf, func(info *mesos.FrameworkInfo) {
		info.Name = new("shop")
	})
	f.LaunchAt("bonn", "web", "exec sleep 1000")
	f.AwaitState(mesos.TaskState_TASK_RUNNING, "web")
	const look = "until getent ahostsv4 web.shop.mesos; do sleep 0.1; done; exec sleep 1000"
	f.LaunchAt("koeln", "host", look)
	f.LaunchAt("koeln", "own", look, e2e.InNetworks(&mesos.NetworkInfo{Name: new("muster")}))
	for _, task := range []string{"host", "own"} {
		e2e.Await(t, task+" to find the web", func() bool { return strings.Contains(all[0].RunWithInput("", "task", "logs", task), all[1].Address) })
	}

	// The setting dns serves other machines, and running tasks keep their name server.
	all[0].CLI("node", "settings", "set", "lan", "--node", "koeln", "dns="+all[0].Address)
	lan := &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return all[1].Node.Dial(ctx, network, all[0].Address+":53")
	}}
	e2e.Await(t, "the LAN address to serve DNS", func() bool {
		found, _ := lan.LookupHost(t.Context(), "web.shop.mesos.")
		return slices.Contains(found, all[1].Address)
	})
	e2e.AwaitLeader(t, all)
	for _, task := range []string{"host", "own"} {
		all[0].CLI("task", "exec", task, "--", "getent", "ahostsv4", "web.shop.mesos")
	}
}

// Names must resolve to the machine's LAN address. The test uses a 192.168.x LAN, whose addresses sort after those of
// the container bridges.
func TestNamesResolveToTheLANAddressDespiteBridges(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	dir := t.TempDir()
	e2e.CreateInternet(t)
	all := []*e2e.Machine{e2e.NewMachine(t, dir, "koeln", "192.168.1.10"), e2e.NewMachine(t, dir, "bonn", "192.168.1.11")}
	bonn := all[1]
	if err := bonn.Do(func() error { return hosts.Bridge("docker0", "172.17.0.1/16") }); err != nil {
		t.Fatal(err)
	}
	e2e.FormCluster(t, all)
	e2e.AwaitLeader(t, all)
	f := e2e.Subscribe(t, all[0].Node, client.Protobuf, func(info *mesos.FrameworkInfo) {
		info.Name = new("shop")
	})
	f.LaunchAt("bonn", "web", "exec sleep 1000")
	f.LaunchAt("bonn", "bridged", "exec sleep 1000", e2e.InNetworks(&mesos.NetworkInfo{Name: new("muster")}))
	f.AwaitState(mesos.TaskState_TASK_RUNNING, "web", "bridged")

	// Restart the daemon so that it sees the new device immediately. A running daemon would take a minute to notice it.
	bonn.StopDaemon()
	e2e.NoError(t, bonn.Node.Wait())
	bonn.Start()
	e2e.AwaitLeader(t, all)
	for _, m := range all {
		want := fmt.Sprintf(`[{"host":"web.shop.mesos.","ip":%q}]`, bonn.Address)
		e2e.Await(t, m.Name+" to resolve web", func() bool {
			return strings.TrimSpace(m.HTTPGet("/v1/hosts/web.shop.mesos")) == want
		})
		if nodes := m.HTTPGet("/muster/v1/nodes"); strings.Contains(nodes, "/ip4/172.") {
			t.Errorf("node %s lists the address of a container bridge, which must not be announced: %s", m.Name, nodes)
		}
	}
	if tasks := bonn.HTTPGet("/tasks"); !strings.Contains(tasks, fmt.Sprintf(`"ip_address":%q`, bonn.Address)) {
		t.Errorf("the task in the host's network does not report %s: %s", bonn.Address, tasks)
	}
}

// Each instance looks up its own name, as a member of a replicated database does.
func TestInstancesResolveTheirOwnNames(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	all := e2e.StartMachines(t, nil, "koeln", "bonn")
	e2e.AwaitLeader(t, all)
	for _, definition := range []string{
		`{"id": "/shop/db", "instances": 2, "cpus": 0.01, "mem": 32, "constraints": [["hostname", "UNIQUE"]],
			"cmd": "until getent hosts $MUSTER_INSTANCE.db-shop.marathon.mesos; do sleep 0.1; done; exec sleep 1000"}`,
		`{"id": "/shop/pod", "containers": [{"name": "main", "resources": {"cpus": 0.01, "mem": 32}, "exec": {"command":
			{"shell":
			"until getent hosts $MUSTER_INSTANCE.pod.shop.marathon.mesos; do sleep 0.1; done; exec sleep 1000"}}}]}`,
	} {
		t.Log(all[0].RunWithInput(definition, "service", "run", "-"))
	}
	for service, names := range map[string][]string{
		"/shop/db": {"0.db-shop", "1.db-shop"}, "/shop/pod": {"0.pod.shop"},
	} {
		for _, name := range names {
			e2e.Await(t, name+" to resolve in its task", func() bool {
				return strings.Contains(all[0].RunWithInput("", "service", "logs", service), name+".marathon.mesos")
			})
		}
	}
	e2e.Await(t, "each instance to have its own address", func() bool {
		both := all[1].HTTPGet("/v1/hosts/0.db-shop.marathon.mesos") + all[1].HTTPGet("/v1/hosts/1.db-shop.marathon.mesos")
		return strings.Count(both, all[0].Address) == 1 && strings.Count(both, all[1].Address) == 1
	})
}

// A worker can resolve names and serve its metrics without fetching the full cluster state from the leader.
func TestWorkerOfLargeClusterResolvesNamesWithoutTheView_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	// In a secured cluster, a worker never gets the view.
	voter := e2e.StartUnsecuredMachines(t, nil, "koeln")[0]
	// Restart the voter to make the leader treat the cluster as large. For ten minutes after a restart, the leader
	// assumes that the cluster still has its previous size.
	voter.Node.Kill()
	if err := os.WriteFile(filepath.Join(voter.Node.Dir, "identity", "heard.json"), []byte(`{"size":40}`), 0o600); err != nil {
		t.Fatal(err)
	}
	voter.Start()
	e2e.AwaitLeader(t, []*e2e.Machine{voter})
	var join struct{ Token string }
	e2e.ParseJSON(t, voter.CLI("token", "create", "--role", "worker", "-o", "json"), &join)
	worker := e2e.NewMachine(t, filepath.Dir(voter.Node.Dir), "trier", "198.18.0.3")
	worker.JoinWithToken(voter, join.Token)
	worker.Start()
	e2e.AwaitLeader(t, []*e2e.Machine{voter, worker})
	f := e2e.Subscribe(t, voter.Node, client.Protobuf, func(info *mesos.FrameworkInfo) { info.Name = new("shop") })
	f.LaunchAt("koeln", "web", "exec sleep 1000")
	f.LaunchAt("trier", "client", "until getent ahostsv4 web.shop.mesos; do sleep 0.1; done; exec sleep 1000")
	f.AwaitState(mesos.TaskState_TASK_RUNNING, "web", "client")
	e2e.Await(t, "the worker's task to find web", func() bool {
		return strings.Contains(voter.RunWithInput("", "task", "logs", "client"), voter.Address)
	})
	replicated := func() bool {
		worker.HTTPGet("/metrics")
		var metrics map[string]float64
		e2e.ParseJSON(t, []byte(worker.HTTPGet("/metrics/snapshot")), &metrics)
		return metrics["mesh/view/bytes_received"] > 0
	}
	replicated() // this call may affect the metric, so check the result of a second call
	if replicated() {
		t.Error("the worker replicates the cluster state, but should not need it for DNS")
	}
	if worker.HTTPGet("/state"); !replicated() {
		t.Error("expected the worker to start replicating the cluster state after a /state request")
	}
	voter.Node.Kill()
	e2e.Await(t, "the worker to lose its leader", func() bool { return worker.Members().LeaderName() == "" })
	if got := worker.HTTPGet("/v1/hosts/web.shop.mesos"); !strings.Contains(got, voter.Address) {
		t.Errorf("with a voter down, web.shop.mesos resolves to %s, want %s", got, voter.Address)
	}
}
