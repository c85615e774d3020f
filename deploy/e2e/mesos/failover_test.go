package mesos

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"

	"muster/deploy/e2e"
	"muster/node/client"
	"muster/offers/mesos"
)

func TestFrameworkKeepsItsStreamWhenTheLeaderIsKilled(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	leader := c.AwaitLeader()
	gateway := c.OtherNode(leader)
	f := e2e.Subscribe(t, gateway, client.Protobuf, nil)
	before := f.Launch(gateway.IP, "before", 3, "sleep 1000")
	f.AwaitState(mesos.TaskState_TASK_RUNNING, before...)
	held := f.TakeOffer("") // this offer must be rescinded after the failover
	f.Mu.Lock()
	f.Offers[held.GetId().GetValue()] = held
	rescinds := f.Rescinded
	f.Mu.Unlock()

	leader.Kill()
	now := c.AwaitLeader()
	if now == leader {
		t.Fatal("expected a new leader, but the killed node is still reported as the leader")
	}
	e2e.Await(t, "RESCIND of the dead leader's offers", func() bool { return f.Count(func() int { return f.Rescinded }) > rescinds })
	after := f.Launch(gateway.IP, "after", 2, "exit 0")
	f.AwaitState(mesos.TaskState_TASK_FINISHED, after...)
	if n := f.Count(func() int { return f.Subscribed }); n != 1 {
		t.Errorf("received SUBSCRIBED %d times, want 1", n)
	}
	select {
	case <-f.Closed:
		t.Fatal("the framework's event stream was closed, want it to stay open")
	default:
	}
	for _, id := range before {
		if s := f.Status(id).GetState(); s != mesos.TaskState_TASK_RUNNING {
			t.Errorf("%s is %v after the failover, want TASK_RUNNING", id, s)
		}
	}
	e2e.Reconcile(t, f, before...)
}

// If the leader dies right after accepting a launch with status 202, it may not have sent the task to the agent yet.
// The framework must still receive a status update for every task.
func TestEveryTaskAcceptedAroundAKillGetsAStatus(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	leader := c.AwaitLeader()
	f := e2e.Subscribe(t, c.OtherNode(leader), client.JSON, nil)
	var ids []string
	for len(ids) < 20 {
		o := f.TakeOffer("")
		id := fmt.Sprintf("task-%d", len(ids))
		ctx, cancel := context.WithTimeout(context.Background(), e2e.Timeout)
		err := f.Session.Accept(ctx, 0, []*mesos.OfferID{o.GetId()}, client.Launch(e2e.ShellTask(o, id, "exit 0")))
		cancel()
		if err != nil {
			t.Logf("%s: %v", id, err) // the outcome of this call is unknown
			if len(ids) < 10 {
				t.Fatal("fewer than 10 tasks were launched before the leader was killed")
			}
			continue
		}
		if ids = append(ids, id); len(ids) == 10 {
			leader.Kill()
		}
	}
	t.Logf("%d tasks were accepted", len(ids))
	leader.MustStart() // some of the tasks run on the old leader's agent
	c.AwaitLeader()
	f.AwaitTerminal(ids...)
}

func TestTasksSurviveTheirDaemon(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 1)
	d := c.Nodes[0]
	f := e2e.Subscribe(t, d, client.Protobuf, nil)
	long := f.Launch(d.IP, "long", 45, "sleep 1000")
	brief := f.Launch(d.IP, "brief", 5, "until test -e /mnt/mesos/sandbox/go; do sleep 0.1; done; exit 3")
	f.AwaitState(mesos.TaskState_TASK_RUNNING, slices.Concat(long, brief)...)
	f.LaunchOne("said", "echo hello")
	f.AwaitTerminal("said")
	before := pids(t, d)
	if len(before) != 50 {
		t.Fatalf("%d containers", len(before))
	}
	id := f.Session.FrameworkID()

	d.Kill()
	for _, pid := range before {
		if syscall.Kill(pid, 0) != nil {
			t.Fatalf("task process %d exited when the daemon was killed, want it to keep running", pid)
		}
	}
	for _, task := range brief { // these tasks exit while the daemon is down
		d.Touch(id.GetValue(), task, "go")
	}
	e2e.Await(t, "the short tasks to finish", func() bool {
		alive := 0
		for _, pid := range before {
			if syscall.Kill(pid, 0) == nil {
				alive++
			}
		}
		return alive == len(long)
	})
	d.MustStart()
	c.AwaitLeader()
	again := e2e.Subscribe(t, d, client.Protobuf, func(info *mesos.FrameworkInfo) { info.Id = id })
	again.AwaitState(mesos.TaskState_TASK_FAILED, brief...)
	after := pids(t, d)
	for _, task := range long {
		if before[task] != after[task] || after[task] == 0 {
			t.Errorf("%s: PID is %d, want %d", task, after[task], before[task])
		}
	}
	e2e.Reconcile(t, again, long...)
	if out := string(d.CLI("task", "logs", "said", "--api", d.API())); out != "hello\n" { // only the agent still knows this task
		t.Errorf("unexpected log of a task that exited earlier: %q", out)
	}
}

// pids returns the PIDs of a daemon's running tasks, keyed by task.
func pids(t *testing.T, d *e2e.Node) map[string]int {
	t.Helper()
	out := map[string]int{}
	e2e.Await(t, "usage of the tasks", func() bool {
		var view struct {
			Tasks []struct {
				TaskID string `json:"task_id"`
				PID    int
			}
		}
		clear(out)
		if d.GetJSON(t.Context(), "/muster/v1/usage", &view) != nil {
			return false
		}
		for _, u := range view.Tasks {
			out[u.TaskID] = u.PID
		}
		return len(out) >= 45
	})
	return out
}

// A framework's offer settings, such as suppressed roles, survive a failover. The old leader sends the settings to the
// node that the framework is connected to, and that node passes them on to the new leader.
func TestForwardedCallsSurviveFailover(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	leader := c.AwaitLeader()
	gateway := c.OtherNode(leader)
	f := e2e.Subscribe(t, gateway, client.Protobuf, nil)
	f.TakeOffer("")
	id := f.Session.FrameworkID().GetValue()
	if code, text := e2e.Post(t, leader.URL()+"/api/v1/scheduler", f.Session.ID(), `{"type": "SUPPRESS", "framework_id": {"value": "`+id+`"}}`); code != http.StatusAccepted {
		t.Fatal(code, text)
	}
	// Wait for the response to a RECONCILE call. Once it arrives, the gateway must also have received the result of the
	// earlier SUPPRESS call.
	if err := f.Session.Reconcile(t.Context()); err != nil {
		t.Fatal(err)
	}
	leader.Kill()
	now := c.AwaitLeader()
	var why struct {
		Frameworks []struct {
			State           string
			SuppressedRoles []string `json:"suppressed_roles"`
		}
	}
	e2e.Await(t, "the framework's stream to be announced", func() bool {
		err := now.GetJSON(t.Context(), "/muster/v1/explain?framework="+id, &why)
		return err == nil && len(why.Frameworks) == 1 && why.Frameworks[0].State == "active"
	})
	if !slices.Equal(why.Frameworks[0].SuppressedRoles, []string{"*"}) {
		t.Errorf("the new leader lost the suppressed roles: %+v", why)
	}
}

// A framework without a failover timeout is removed when its scheduler disconnects. It is not removed if the connection
// is lost because the node at the other end dies.
func TestTasksOutliveTheNodeOfTheirFrameworksStream_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	leader := c.AwaitLeader()
	gateway := c.OtherNode(leader)
	f := e2e.Subscribe(t, gateway, client.Protobuf, func(info *mesos.FrameworkInfo) { info.FailoverTimeout = nil })
	id := f.Session.FrameworkID()
	tasks := f.Launch(leader.IP, "lives", 2, "sleep 1000")
	f.AwaitState(mesos.TaskState_TASK_RUNNING, tasks...)
	for name, end := range map[string]func() error{
		"stopped": func() error { return gateway.Stop() }, // a method value would keep the first process
		"killed":  func() error { gateway.Kill(); return nil },
	} {
		if err := end(); err != nil {
			t.Fatal(err)
		}
		e2e.Await(t, "the framework to have no stream", func() bool { return !connected(t, leader, id.GetValue()) })
		gateway.MustStart()
		c.AwaitLeader()
		f = e2e.Subscribe(t, gateway, client.Protobuf, func(info *mesos.FrameworkInfo) { info.Id, info.FailoverTimeout = id, nil })
		e2e.Reconcile(t, f, tasks...)
		if t.Failed() {
			t.Fatalf("a task did not survive when the node was %s", name)
		}
	}
}

// connected reports whether the leader lists a framework as connected. The framework must exist.
func connected(t *testing.T, d *e2e.Node, id string) bool {
	t.Helper()
	var state struct {
		Frameworks []struct {
			ID        string
			Connected bool
		}
	}
	if err := d.GetJSON(t.Context(), "/state", &state); err != nil {
		t.Fatal(err)
	}
	for _, f := range state.Frameworks {
		if f.ID == id {
			return f.Connected
		}
	}
	t.Fatalf("framework %s is no longer listed", id)
	return false
}

func TestDeadVoterIsReplaced(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 4)
	leader := c.AwaitLeader()
	voters := func() map[string]string {
		m, err := leader.Members(t.Context())
		if err != nil {
			return nil
		}
		roles := map[string]string{}
		for _, n := range m.Nodes {
			roles[n.Name] = n.Role
		}
		return roles
	}
	var victim *e2e.Node
	roles := voters()
	for _, d := range c.Nodes {
		if roles[d.Name] == "voter" {
			victim = d
		}
	}
	reported := e2e.StartCLI(t, "cluster", "events", "--raw", "--api", leader.API())
	e2e.Await(t, "the event stream to subscribe", func() bool { return strings.Contains(reported.Stdout.String(), "4 agents") })
	victim.Kill()
	e2e.Await(t, "a voter to replace the dead one", func() bool {
		n, roles := 0, voters()
		for _, d := range c.Nodes {
			if r := roles[d.Name]; d != victim && (r == "voter" || r == "leader") {
				n++
			}
		}
		return n == 3 && roles[victim.Name] != "voter"
	})
	e2e.Await(t, "the change to be reported", func() bool {
		out := reported.Stdout.String()
		return strings.Contains(out, "node "+victim.Name+" is unresponsive") && strings.Contains(out, " is now voter (was ")
	})
}
