package cluster

import (
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/node/client"
	"muster/offers/mesos"
)

// This test follows the manual's "recovery" page. All voters are lost permanently; only an off-site snapshot, its key
// and a worker with a running task remain.
func TestLostClusterIsRestoredOnNewMachine_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	elsewhere := t.TempDir()
	key, folder := filepath.Join(elsewhere, "key"), filepath.Join(elsewhere, "snapshots")
	var pair struct{ Public string }
	e2e.ParseJSON(t, e2e.CLI(t, "cluster", "snapshot", "key", key, "-o", "json"), &pair)
	all := e2e.StartMachines(t, []string{"--snapshot-dir", folder, "--snapshot-key", pair.Public, "--snapshot-interval", "1s", "--snapshots-kept", "2"}, "koeln", "bonn")
	koeln, bonn := all[0], all[1]
	e2e.AwaitLeader(t, all)
	var worker struct{ Token string }
	e2e.ParseJSON(t, koeln.CLI("token", "create", "--role", "worker", "-o", "json"), &worker)
	trier := e2e.NewMachine(t, filepath.Dir(koeln.Node.Dir), "trier", "198.18.0.3")
	trier.JoinWithToken(koeln, worker.Token)
	trier.Start()
	e2e.AwaitLeader(t, append(all, trier))

	f := e2e.Subscribe(t, trier.Node, client.Protobuf, nil)
	f.LaunchAt("trier", "survivor", "sleep 1000")
	f.AwaitState(mesos.TaskState_TASK_RUNNING, "survivor")
	koeln.CLI("role", "weight", "set", "web", "3")
	before := snapshots(t, folder, "koeln")
	e2e.Await(t, "newer snapshots to be saved", func() bool {
		now := snapshots(t, folder, "koeln")
		return len(now) == 2 && !slices.Contains(before, now[0]) && !slices.Contains(before, now[1])
	})
	was := koeln.Members().ClusterID
	essen := e2e.NewMachine(t, filepath.Dir(koeln.Node.Dir), "essen", "198.18.0.4")
	koeln.Node.Kill()
	left := snapshots(t, folder, "koeln")
	saved := left[len(left)-1]
	restore := []string{"cluster", "snapshot", "restore", saved, "--key", key, "--confirm", "muster"}
	if _, err := essen.TryAsRoot(restore...); err == nil || !strings.Contains(err.Error(), "the cluster is not lost") {
		t.Errorf("restore while a standby has newer state: got %v, want an error", err)
	}
	bonn.Node.Kill()
	for _, m := range all {
		m.PartitionFrom(netip.MustParseAddr("198.18.0.3"), netip.MustParseAddr("198.18.0.4")) // make the hosts unreachable too
	}
	e2e.Await(t, "the worker to lose its leader", func() bool { return trier.Members().LeaderName() == "" })

	for _, c := range []struct {
		args []string
		want string
	}{
		{nil, "the snapshot is encrypted"},
		{[]string{"--key", pair.Public}, "a public key cannot decrypt"},
		{[]string{"--key", key}, "--confirm muster"},
	} {
		if _, err := essen.TryAsRoot(append([]string{"cluster", "snapshot", "restore", saved}, c.args...)...); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("restore %v: %v", c.args, err)
		}
	}
	if printed := string(essen.AsRoot(restore...)); !strings.Contains(printed, "assumed lost") || !strings.Contains(printed, "koeln") {
		t.Errorf("the output does not name the unresponsive nodes: %s", printed)
	}
	essen.Node.Token = koeln.Node.Token
	essen.Start()

	alive := []*e2e.Machine{essen, trier}
	if leader := e2e.AwaitLeader(t, alive); leader != essen {
		t.Errorf("%s leads", leader.Name)
	}
	if is := trier.Members().ClusterID; is != was || was == "" {
		t.Errorf("the cluster ID changed from %q to %q", was, is)
	}
	if text := string(trier.CLI("role", "list")); !strings.Contains(text, "web") {
		t.Errorf("roles: %s", text)
	}
	if text := string(essen.CLI("task", "list")); !strings.Contains(text, "survivor") || !strings.Contains(text, "RUNNING") {
		t.Errorf("the surviving task is not listed as running: %s", text)
	}
	if got := trier.RunWithInput("", "run", "--follow", "--cpus", "0.1", "--mem", "32", "--", "echo", "hello"); !strings.Contains(got, "hello\n") {
		t.Errorf("unexpected output of a new task: %s", got)
	}
	var token struct{ Token string }
	e2e.ParseJSON(t, essen.CLI("token", "create", "--role", "any", "-o", "json"), &token)
	neuss := e2e.NewMachine(t, filepath.Dir(koeln.Node.Dir), "neuss", "198.18.0.5")
	// While the cluster is alive, a new machine must join it instead of restoring a second cluster.
	if _, err := neuss.TryAsRoot(restore...); err == nil || !strings.Contains(err.Error(), "muster join") {
		t.Errorf("restore while the cluster is running: got %v, want advice to join it", err)
	}
	neuss.JoinWithToken(essen, token.Token)
	neuss.Start()
	alive = append(alive, neuss)
	e2e.AwaitLeader(t, alive)

	// A machine that was assumed lost returns with its disk and becomes a member again.
	bonn.PartitionFrom()
	bonn.Start()
	e2e.AwaitLeader(t, append(alive, bonn))
}

// On a partitioned node, `muster doctor` advises the operator to check the other nodes. When the node reconnects, the
// changes that the other nodes made in the meantime are kept.
func TestPartitionedNodeRevertsNoChanges_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	all := e2e.StartMachines(t, nil, "koeln", "bonn", "aachen")
	lone, rest := all[0], all[1:]
	e2e.Await(t, "three voters", func() bool { return len(lone.Members().Voters()) == 3 })
	lone.PartitionFrom(netip.MustParseAddr(rest[0].Address), netip.MustParseAddr(rest[1].Address))
	e2e.Await(t, "the other nodes to elect a leader", func() bool {
		name := rest[0].Members().LeaderName()
		return name != "" && name != lone.Name
	})
	rest[0].CLI("role", "weight", "set", "web", "3")
	e2e.Await(t, "the node to log that it has no leader", func() bool {
		return strings.Contains(lone.LogTail(), `msg="this voter sees no leader" name=koeln for=`)
	})
	if got, err := lone.TryAsRoot("doctor"); err == nil || !strings.Contains(string(got), "on another member") || strings.Contains(string(got), "recover") {
		t.Errorf("doctor with no responsive members: unexpected result %s, %v", got, err)
	}
	for name, least := range map[string]float64{"registrar/log/leaderless_secs": 10, "registrar/log/voters_silent": 2} {
		if got, err := lone.Node.Metric(t.Context(), name); err != nil || got < least {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
	lone.Node.Kill()
	recovers := func(want string) {
		t.Helper()
		if _, err := lone.TryAsRoot("cluster", "recover", "--confirm", "muster"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("recover: %v, want %q", err, want)
		}
	}
	recovers("--yes")
	lone.PartitionFrom()
	recovers("the cluster is not lost")
	lone.Start()
	e2e.AwaitLeader(t, all)
	if got := string(lone.CLI("role", "list")); !strings.Contains(got, "web") {
		t.Errorf("expected the role committed by the other nodes to be listed, got: %s", got)
	}
}

// snapshots returns a node's snapshot files in folder, oldest first.
func snapshots(t *testing.T, folder, node string) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(folder, "muster-"+node+"-*"))
	if err != nil {
		t.Fatal(err)
	}
	return files
}
