package cluster

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"muster/deploy/e2e"
	"muster/node/client"
	"muster/offers/mesos"
)

func membersOf(d *e2e.Node) (names []string) {
	d.T.Helper()
	var list []struct{ Name string }
	e2e.ParseJSON(d.T, d.CLI("node", "list", "--api", d.API(), "-o", "json"), &list)
	for _, m := range list {
		names = append(names, m.Name)
	}
	return names
}

func TestTokenLimitsAreEnforced(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	d := c.Nodes[2] // any node will do
	refused := func(text, want string) {
		t.Helper()
		if _, err := d.JoinNewMember(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("join: %v, want %q", err, want)
		}
	}
	once := d.NewJoinToken("--role", "worker")
	if once.Role != "worker" || once.Uses == nil || *once.Uses != 1 {
		t.Errorf("made %+v", once)
	}
	if _, err := d.JoinNewMember(once.Token); err != nil {
		t.Fatal(err)
	}
	refused(once.Token, "used up")
	short := d.NewJoinToken("--ttl", "1ms", "--uses", "0")
	refused(short.Token, "it expired")
	revoked := d.NewJoinToken("--uses", "0", "--ttl", "0")
	d.CLI("token", "rm", revoked.ID, "--api", c.Nodes[0].API())
	refused(revoked.Token, "revoked")
	var list []e2e.JoinToken
	e2e.ParseJSON(t, d.CLI("token", "list", "--api", d.API(), "-o", "json"), &list)
	if len(list) != 1 { // only the token from `muster init`
		t.Errorf("listed: %+v", list)
	}
	d.CLI("token", "rm", list[0].ID, "--api", d.API())
	refused(c.Token, "revoked")
	for args, want := range map[string]string{
		"token rm 00000000": `"00000000"`, "token create --role king": `role: "king"`, "node rm nobody": `member "nobody" not found`,
		"node rm " + d.Name: "is alive",
	} {
		if _, err := e2e.TryCLI(append(strings.Fields(args), "--api", d.API())...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", args, err, want)
		}
	}
}

func TestEventsReportTokenAndCAChanges(t *testing.T) {
	t.Parallel()
	d := e2e.StartCluster(t, 1).Nodes[0]
	reported := e2e.StartCLI(t, "cluster", "events", "-o", "json", "--api", d.API())
	tells := func(what string) {
		t.Helper()
		e2e.Await(t, what, func() bool { return strings.Contains(reported.Stdout.String(), what) })
	}
	e2e.Await(t, "token events to be streamed", func() bool {
		d.NewJoinToken() // generate events until the watcher has subscribed
		return strings.Contains(reported.Stdout.String(), "TOKEN_ADDED")
	})
	once := d.NewJoinToken()
	tells(once.ID)
	if _, err := d.JoinNewMember(once.Token); err != nil {
		t.Fatal(err)
	}
	tells(`"joined":["newcomer`)
	d.CLI("cluster", "ca", "rotate", "--api", d.API())
	tells("AUTHORITY_CHANGED")
	if out := reported.Stdout.String(); strings.Contains(out, "muster2-") {
		t.Errorf("the output contains a token secret: %s", out)
	}
}

// When a voter leaves the cluster, another node takes its place as a voter. A node that was removed by force is
// rejected by all other nodes.
func TestNodeLeaveAndForcedRemoval(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 4)
	leader := c.AwaitLeader()
	f := e2e.Subscribe(t, c.OtherNode(leader), client.Protobuf, nil)
	f.LaunchAt(leader.IP, "led", "sleep 1000")
	f.AwaitState(mesos.TaskState_TASK_RUNNING, "led")
	_, err := e2e.TryCLI("node", "leave", "--api", leader.API())
	if err == nil || !strings.Contains(err.Error(), "tasks are running on this node (1)") {
		t.Fatalf("leave while a task is running: got %v, want an error", err)
	}
	leader.CLI("node", "leave", "--drain", "--api", leader.API())
	e2e.Await(t, "the node's daemon to exit", func() bool { return !leader.Running() })
	for _, part := range []string{"identity", "quorum"} {
		if _, err := os.Stat(filepath.Join(leader.Dir, part)); !os.IsNotExist(err) {
			t.Errorf("%s still exists: %v", part, err)
		}
	}
	f.AwaitState(mesos.TaskState_TASK_KILLED, "led")
	next := c.AwaitLeader()
	e2e.Await(t, "the node's agent to be removed", func() bool {
		return !strings.Contains(string(next.CLI("node", "resources", "-o", "json", "--api", next.API())), `"`+leader.IP+`"`)
	})
	if names := membersOf(next); len(names) != 3 {
		t.Fatalf("members: %v", names)
	}
	victim := c.OtherNode(next)
	victim.Kill()
	e2e.Await(t, "the killed node to become removable", func() bool {
		_, err := e2e.TryCLI("node", "rm", victim.Name, "--api", next.API())
		return err == nil
	})
	if err := victim.Start(); err != nil {
		t.Fatal(err)
	}
	e2e.Await(t, "the node to log that it was removed", func() bool { return strings.Contains(logged(victim), "was removed from the cluster") })
	if names := membersOf(next); len(names) != 2 {
		t.Errorf("members: %v", names)
	}
}

// The leader can be removed from the cluster without its cooperation. This is needed if its machine has been stolen.
func TestLeaderCanBeForciblyRemoved_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	leader := c.AwaitLeader()
	f := e2e.Subscribe(t, c.OtherNode(leader), client.Protobuf, nil)
	f.LaunchAt(leader.IP, "lost", "sleep 1000")
	f.AwaitState(mesos.TaskState_TASK_RUNNING, "lost")
	remove := func(by *e2e.Node, more ...string) error {
		_, err := e2e.TryCLI(append([]string{"node", "rm", leader.Name, "--api", by.API()}, more...)...)
		return err
	}
	if err := remove(c.OtherNode(leader)); err == nil || !strings.Contains(err.Error(), "leads the cluster") {
		t.Errorf("removing the leader without --force: got %v, want an error", err)
	}
	if err := remove(leader, "--force"); err == nil || !strings.Contains(err.Error(), "use another node") {
		t.Errorf("removing a node through its own API: got %v, want an error", err)
	}
	other := c.OtherNode(leader)
	if err := remove(other, "--force"); err != nil {
		t.Fatal(err)
	}
	if names := membersOf(other); len(names) != 2 || slices.Contains(names, leader.Name) {
		t.Errorf("members: %v", names)
	}
	e2e.Await(t, "the node to log that it was removed", func() bool { return strings.Contains(logged(leader), "was removed from the cluster") })
	f.AwaitState(mesos.TaskState_TASK_GONE_BY_OPERATOR, "lost")
	leader.AwaitContainersRemoved()
	if _, err := e2e.TryCLI("join", other.NewJoinToken().Token, "--dir", leader.Dir, "--no-mdns"); err == nil || !strings.Contains(err.Error(), "already running") {
		t.Errorf("join while the daemon runs: got %v, want an error", err)
	}
	leader.Kill()
	leader.CLI("join", other.NewJoinToken().Token, "--dir", leader.Dir, "--name", leader.Name, "--no-mdns")
	leader.MustStart()
	c.AwaitLeader()
	if names := membersOf(other); len(names) != 3 {
		t.Errorf("members: %v", names)
	}
}

// After a node changes its name and role, its existing tasks are still tracked until they exit, and it receives no new
// tasks.
func TestNodeChangesNameAndRole(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 2)
	leader := c.AwaitLeader()
	d := c.OtherNode(leader)
	f := e2e.Subscribe(t, leader, client.Protobuf, nil)
	f.LaunchAt(d.IP, "left", "sleep 1000")
	f.AwaitState(mesos.TaskState_TASK_RUNNING, "left")
	if err := d.Stop(); err != nil {
		t.Fatal(err)
	}
	d.Name, d.Args = "renamed", []string{"--role", "gateway"}
	d.MustStart()
	e2e.Await(t, "the node's agent, which has no resources to offer", func() bool {
		return strings.Contains(string(leader.CLI("node", "list", "-o", "wide", "--api", leader.API())), "overcommitted")
	})
	if names := membersOf(leader); !slices.Contains(names, "renamed") {
		t.Errorf("members: %v", names)
	}
	if err := f.Session.Kill(t.Context(), &mesos.TaskID{Value: new("left")}, nil); err != nil {
		t.Fatal(err)
	}
	f.AwaitState(mesos.TaskState_TASK_KILLED, "left")
}

// A voter can be removed only if the remaining voters form a quorum. The last node that is eligible to vote cannot
// leave.
func TestNodeRemovalPreservesQuorum(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	dead := c.OtherNode(c.AwaitLeader())
	dead.Kill()
	remove := func(d *e2e.Node, by *e2e.Node, force ...string) error {
		_, err := e2e.TryCLI(append([]string{"node", "rm", d.Name, "--api", by.API()}, force...)...)
		return err
	}
	e2e.Await(t, "the removal of a needed voter to be rejected", func() bool {
		leader := c.AwaitLeader() // look up the leader on each attempt, because it may change
		err := remove(c.OtherNode(leader), leader, "--force")
		if err == nil {
			t.Fatal("removing one of the only two responsive voters succeeded, want an error")
		}
		return strings.Contains(err.Error(), "the quorum cannot do without it: start the unresponsive voters")
	})
	e2e.Await(t, "the dead node to be removed", func() bool { return remove(dead, c.AwaitLeader()) == nil })
	e2e.Await(t, "another node to be removed", func() bool {
		leader := c.AwaitLeader()
		second := c.OtherNode(leader)
		if remove(second, leader, "--force") != nil {
			return false
		}
		second.Kill()
		return true
	})
	last := c.AwaitLeader()
	if names := membersOf(last); len(names) != 1 {
		t.Errorf("members: %v", names)
	}
	if _, err := e2e.TryCLI("node", "leave", "--api", last.API()); err == nil || !strings.Contains(err.Error(), "no other member that may vote is responding") {
		t.Errorf("leave on the last voter: got %v, want an error", err)
	}
	last.NewJoinToken() // check that the last node can still commit
}

// A leader that is drained for maintenance transfers its leadership.
func TestDrainedNodeTransfersLeadership(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	leader := c.AwaitLeader()
	leader.CLI("node", "drain", leader.IP, "--wait", "--api", leader.API())
	e2e.Await(t, "another leader", func() bool {
		m, err := leader.Members(t.Context())
		return err == nil && m.LeaderName() != "" && m.LeaderName() != leader.Name
	})
}

func TestDoctorReportsProblems_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	d := c.AwaitLeader()
	verdicts := func(args ...string) map[string]string {
		t.Helper()
		out, err := exec.Command(e2e.Binary, append([]string{"doctor", "--api", d.API(), "-o", "json"}, args...)...).Output()
		if wrong := strings.Contains(string(out), `"trouble"`); wrong != (err != nil) {
			t.Errorf("doctor returned %v, which does not match its output %s", err, out)
		}
		var found []struct{ Check, Verdict, What string }
		e2e.ParseJSON(t, out, &found)
		by := map[string]string{}
		for _, f := range found {
			by[f.Check] = f.Verdict + ": " + f.What
		}
		return by
	}
	well := verdicts("--dir", d.Dir)
	for _, check := range []string{"membership", "rights", "cgroups", "daemon", "members", "quorum", "agent"} {
		if !strings.HasPrefix(well[check], "ok: ") {
			t.Errorf("%s: %q", check, well[check])
		}
	}
	c.OtherNode(d).Kill()
	e2e.Await(t, "a warning about the unresponsive node", func() bool {
		ill := verdicts("--dir", d.Dir)
		return strings.HasPrefix(ill["members"], "warning: 1 of 3 members are unresponsive") && strings.HasPrefix(ill["quorum"], "warning: ")
	})
	if err := d.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	if frozen := verdicts("--dir", d.Dir); !strings.Contains(frozen["daemon"], "no response within") {
		t.Errorf("doctor reported %v for a frozen daemon, want a timeout", frozen)
	}
	if err := d.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	nowhere := filepath.Join(t.TempDir(), "nowhere")
	if lost := verdicts("--dir", nowhere); !strings.HasPrefix(lost["membership"], "trouble: ") || !strings.HasPrefix(lost["daemon"], "trouble: ") {
		t.Errorf("doctor reported %v for a missing data directory, want the membership and daemon checks to fail", lost)
	}
	if _, err := os.Stat(nowhere); !os.IsNotExist(err) {
		t.Error("muster doctor created the data directory, but must not change anything")
	}
}

// A node started from a copy of the leader's disk is rejected, although it has the leader's identity and log.
func TestCloneOfLeaderIsRejected(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	leader := c.AwaitLeader()
	before, err := leader.Members(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	twin := *leader.Machine
	twin.IP, twin.Dir, twin.Log = leader.IP[:strings.LastIndex(leader.IP, ".")]+".9", leader.Dir+"-copy", leader.Log+"-copy"
	// Give the copy a bootstrap address: the leader may not have stored its peers yet.
	twin.Args = append(slices.Clone(twin.Args), "--bootstrap", c.OtherNode(leader).IP+":5055")
	if out, err := exec.Command("cp", "-a", leader.Dir, twin.Dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if err := twin.Start(); err != nil {
		t.Fatal(err)
	}
	defer twin.Kill()
	e2e.Await(t, "doctor to report the problem", func() bool {
		out, _ := exec.Command(e2e.Binary, "doctor", "--dir", twin.Dir, "--api", twin.API()).Output()
		return strings.Contains(string(out), "another machine has the same identity")
	})
	if after := c.AwaitLeader(); after != leader {
		t.Errorf("the leader is %s, want %s", after.Name, leader.Name)
	}
	if now, err := leader.Members(t.Context()); err != nil || now.Term != before.Term {
		t.Errorf("the duplicate node caused an election: term %d, then %d (%v)", before.Term, now.Term, err)
	}
}

// Nodes detect the loss of a quorum themselves, because no leader is left to announce it.
func TestQuorumLossIsDetected(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	leader := c.AwaitLeader()
	for _, d := range c.Nodes {
		if d != leader {
			d.Kill()
		}
	}
	e2e.Await(t, "the node to lose leadership", func() bool { m, err := leader.Members(t.Context()); return err == nil && m.LeaderName() == "" })
	out, err := exec.Command(e2e.Binary, "doctor", "--dir", leader.Dir, "--api", leader.API()).Output()
	if err == nil || !strings.Contains(string(out), "no other member responds:") || !strings.Contains(string(out), "not registered") {
		t.Errorf("doctor: %v: %s", err, out)
	}
}
