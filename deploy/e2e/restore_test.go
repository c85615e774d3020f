package e2e

import (
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"muster/isolate/isolatetest"
	"muster/node/client"
	"muster/offers/mesos"
)

// This test follows the manual's "recovery" page. All voters are lost permanently; only an off-site snapshot, its key
// and a worker with a running task remain.
func TestLostClusterIsRestoredOnNewMachine_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	elsewhere := t.TempDir()
	key, folder := filepath.Join(elsewhere, "key"), filepath.Join(elsewhere, "snapshots")
	var pair struct{ Public string }
	parse(t, must(t, "snapshot", "key", key, "-o", "json"), &pair)
	all := machines(t, []string{"--snapshot-dir", folder, "--snapshot-key", pair.Public, "--snapshot-interval", "1s", "--snapshots-kept", "2"}, "koeln", "bonn")
	koeln, bonn := all[0], all[1]
	settle(t, all)
	var worker struct{ Token string }
	parse(t, koeln.must("token", "create", "--role", "worker", "-o", "json"), &worker)
	trier := newMachine(t, filepath.Dir(koeln.dir), "trier", "198.18.0.3")
	trier.runLocal("join", worker.Token)
	trier.begin()
	settle(t, append(all, trier))

	f := subscribe(t, trier.daemon, client.Protobuf, nil)
	f.launchAt("trier", "survivor", "sleep 1000")
	f.in(mesos.TaskState_TASK_RUNNING, "survivor")
	koeln.must("weight", "set", "web", "3")
	before := snapshots(t, folder, "koeln")
	await(t, "newer snapshots to be saved", func() bool {
		now := snapshots(t, folder, "koeln")
		return len(now) == 2 && !slices.Contains(before, now[0]) && !slices.Contains(before, now[1])
	})
	was := koeln.members().ClusterID
	essen := newMachine(t, filepath.Dir(koeln.dir), "essen", "198.18.0.4")
	koeln.kill()
	left := snapshots(t, folder, "koeln")
	saved := left[len(left)-1]
	restore := []string{"snapshot", "restore", saved, "--key", key, "--confirm", "muster"}
	if _, err := essen.tryLocal(restore...); err == nil || !strings.Contains(err.Error(), "the cluster is not lost") {
		t.Errorf("restore while a standby has newer state: got %v, want an error", err)
	}
	bonn.kill()
	for _, m := range all {
		m.cut(netip.MustParseAddr("198.18.0.3"), netip.MustParseAddr("198.18.0.4")) // make the hosts unreachable too
	}
	await(t, "the worker to lose its leader", func() bool { return trier.members().LeaderName() == "" })

	for _, c := range []struct {
		args []string
		want string
	}{
		{nil, "the snapshot is encrypted"},
		{[]string{"--key", pair.Public}, "a public key cannot decrypt"},
		{[]string{"--key", key}, "--confirm muster"},
	} {
		if _, err := essen.tryLocal(append([]string{"snapshot", "restore", saved}, c.args...)...); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("restore %v: %v", c.args, err)
		}
	}
	if printed := string(essen.runLocal(restore...)); !strings.Contains(printed, "assumed lost") || !strings.Contains(printed, "koeln") {
		t.Errorf("the output does not name the unresponsive nodes: %s", printed)
	}
	essen.begin()

	alive := []*machine{essen, trier}
	if leader := settle(t, alive); leader != essen {
		t.Errorf("%s leads", leader.name)
	}
	if is := trier.members().ClusterID; is != was || was == "" {
		t.Errorf("the cluster ID changed from %q to %q", was, is)
	}
	if text := string(trier.must("roles")); !strings.Contains(text, "web") {
		t.Errorf("roles: %s", text)
	}
	if text := string(essen.must("tasks")); !strings.Contains(text, "survivor") || !strings.Contains(text, "RUNNING") {
		t.Errorf("the surviving task is not listed as running: %s", text)
	}
	if got := trier.runWithInput("", "run", "--follow", "--cpus", "0.1", "--mem", "32", "--", "echo", "hello"); !strings.Contains(got, "hello\n") {
		t.Errorf("unexpected output of a new task: %s", got)
	}
	var token struct{ Token string }
	parse(t, essen.must("token", "create", "-o", "json"), &token)
	neuss := newMachine(t, filepath.Dir(koeln.dir), "neuss", "198.18.0.5")
	// While the cluster is alive, a new machine must join it instead of restoring a second cluster.
	if _, err := neuss.tryLocal(restore...); err == nil || !strings.Contains(err.Error(), "muster join") {
		t.Errorf("restore while the cluster is running: got %v, want advice to join it", err)
	}
	neuss.runLocal("join", token.Token)
	neuss.begin()
	alive = append(alive, neuss)
	settle(t, alive)

	// A machine that was assumed lost returns with its disk and becomes a member again.
	bonn.cut()
	bonn.begin()
	settle(t, append(alive, bonn))
}

// On a partitioned node, `muster doctor` advises the operator to check the other nodes. When the node reconnects, the
// changes that the other nodes made in the meantime are kept.
func TestPartitionedNodeRevertsNoChanges_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	all := machines(t, nil, "koeln", "bonn", "aachen")
	lone, rest := all[0], all[1:]
	await(t, "three voters", func() bool { return len(lone.members().Voters()) == 3 })
	lone.cut(netip.MustParseAddr(rest[0].address), netip.MustParseAddr(rest[1].address))
	await(t, "the other nodes to elect a leader", func() bool {
		name := rest[0].members().LeaderName()
		return name != "" && name != lone.name
	})
	rest[0].must("weight", "set", "web", "3")
	await(t, "the node to log that it has no leader", func() bool { return strings.Contains(lone.tail(), `msg="this voter sees no leader" name=koeln for=`) })
	if got, err := lone.tryLocal("doctor"); err == nil || !strings.Contains(string(got), "on another member") || strings.Contains(string(got), "recover") {
		t.Errorf("doctor with no responsive members: unexpected result %s, %v", got, err)
	}
	for name, least := range map[string]float64{"registrar/log/leaderless_secs": 10, "registrar/log/voters_silent": 2} {
		if got, err := lone.daemon.Metric(t.Context(), name); err != nil || got < least {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
	lone.kill()
	recovers := func(want string) {
		t.Helper()
		if _, err := lone.tryLocal("recover", "--confirm", "muster"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("recover: %v, want %q", err, want)
		}
	}
	recovers("--gone")
	lone.cut()
	recovers("the cluster is not lost")
	lone.begin()
	settle(t, all)
	if got := string(lone.must("roles")); !strings.Contains(got, "web") {
		t.Errorf("expected the role committed by the other nodes to be listed, got: %s", got)
	}
}

func must(t *testing.T, args ...string) []byte {
	t.Helper()
	out, err := command(args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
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
