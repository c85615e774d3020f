package cluster

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/client"
	"muster/offers/mesos"
)

// When an agent is lost, its offers are rescinded. When the agent returns, its tasks are still running.
func TestLostAgentReturnsWithItsTasks_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	leader := c.AwaitLeader()
	gateway := c.OtherNode(leader)
	var lost *e2e.Node
	for _, d := range c.Nodes {
		if d != leader && d != gateway {
			lost = d
		}
	}
	f := e2e.Subscribe(t, gateway, client.Protobuf, nil)
	ids := f.Launch(lost.IP, "stays", 2, "sleep 1000")
	f.AwaitState(mesos.TaskState_TASK_RUNNING, ids...)
	before := e2e.AwaitUsage(t, lost, ids...)

	for name, how := range map[string]struct{ lose, find func() }{
		"killed": {lost.Kill, lost.MustStart},
		"frozen": {func() { signalDaemon(lost, unix.SIGSTOP) }, func() { signalDaemon(lost, unix.SIGCONT) }},
	} {
		f.AwaitOffered(lost.IP, true)
		how.lose()
		f.AwaitOffered(lost.IP, false)
		if s := f.Status(ids[0]).GetState(); s != mesos.TaskState_TASK_RUNNING {
			t.Errorf("%s: the task became %v right after its agent was lost, want TASK_RUNNING", name, s)
		}
		how.find()
		f.AwaitOffered(lost.IP, true)
		after := e2e.AwaitUsage(t, lost, ids...)
		for _, id := range ids {
			if before[id].PID != after[id].PID || unix.Kill(after[id].PID, 0) != nil {
				t.Errorf("%s: %s has PID %d, want %d", name, id, after[id].PID, before[id].PID)
			}
		}
		e2e.Reconcile(t, f, ids...)
	}
	if err := f.Session.Kill(t.Context(), &mesos.TaskID{Value: &ids[0]}, nil); err != nil {
		t.Fatal(err)
	}
	f.AwaitState(mesos.TaskState_TASK_KILLED, ids[0])
}

func signalDaemon(d *e2e.Node, s unix.Signal) {
	d.T.Helper()
	if err := d.Signal(s); err != nil {
		d.T.Fatal(err)
	}
}

// Without a quorum, calls fail with an explanation and tasks keep running. The cluster works again as soon as one voter
// returns.
func TestMajorityLost_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	leader := c.AwaitLeader()
	last := c.OtherNode(leader)
	f := e2e.Subscribe(t, last, client.Protobuf, nil)
	ids := f.Launch(last.IP, "runs", 2, "sleep 1000")
	f.AwaitState(mesos.TaskState_TASK_RUNNING, ids...)
	before := e2e.AwaitUsage(t, last, ids...)
	for _, d := range c.Nodes {
		if d != last {
			d.Kill()
		}
	}
	e2e.Await(t, "a call that finds no leader", func() bool {
		code, text := e2e.Post(t, last.URL()+"/api/v1/scheduler", f.Session.ID(), `{"framework_id":{"value":"`+f.ID()+`"},"type":"REVIVE"}`)
		return code == http.StatusServiceUnavailable && text != ""
	})
	for path, want := range map[string]int{"/state": http.StatusServiceUnavailable, "/health": http.StatusOK, "/metrics/snapshot": http.StatusOK, "/muster/v1/nodes": http.StatusOK} {
		if code, text := e2e.Get(t, last.URL()+path); code != want {
			t.Errorf("%s: %d %.200s", path, code, text)
		}
	}
	code, body := e2e.Post(t, last.URL()+"/api/v1", "", `{"type":"UPDATE_QUOTA","update_quota":{"quota_configs":[{"role":"x"}]}}`)
	if code != http.StatusServiceUnavailable || body == "" {
		t.Errorf("a quota: %d %s", code, body)
	}
	reported := string(last.CLI("cluster", "quorum", "--api", last.API()))
	for _, want := range []string{"No leader is known", "cannot make changes", " of 3; required: 2", "muster cluster recover"} {
		if !strings.Contains(reported, want) {
			t.Errorf("muster quorum does not print %q: %s", want, reported)
		}
	}
	leader.MustStart()
	c.AwaitLeader()
	more := f.Launch(last.IP, "more", 1, "true")
	f.AwaitState(mesos.TaskState_TASK_FINISHED, more...)
	for id, u := range e2e.AwaitUsage(t, last, ids...) {
		if u.PID != before[id].PID {
			t.Errorf("%s has PID %d, want %d", id, u.PID, before[id].PID)
		}
	}
	if n := f.Count(func() int { return f.Subscribed }); n != 1 {
		t.Errorf("received SUBSCRIBED %d times, want 1", n)
	}

	// Simulate a power failure. After the restart, none of the running nodes has had contact with the missing voter.
	leader.Kill()
	last.Kill()
	leader.MustStart()
	last.MustStart()
	c.AwaitLeader()
	e2e.Await(t, "the missing node to be reported", func() bool {
		m, err := leader.Members(t.Context())
		return err == nil && len(m.Nodes) == 3 && slices.ContainsFunc(m.Nodes, func(n testbed.Member) bool { return !n.Alive && n.Name != "" })
	})
	var all struct{ Away []struct{ Node string } }
	// A node that has just started may delay this query for longer than the timeout of one request.
	e2e.Await(t, "a response to the query of all nodes", func() bool {
		return leader.GetJSON(t.Context(), "/muster/v1/oversubscription?node=*", &all) == nil
	})
	if len(all.Away) != 1 {
		t.Fatalf("unreachable nodes: got %+v, want one", all.Away)
	}
	if err := leader.GetJSON(t.Context(), "/muster/v1/oversubscription?node="+all.Away[0].Node, &all); err == nil || !strings.Contains(err.Error(), "unresponsive") {
		t.Errorf("request for the node by name: got %v, want an unresponsive-node error", err)
	}
}
