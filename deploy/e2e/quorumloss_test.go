package e2e

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"muster/deploy/e2e/cluster"
	"muster/node/client"
	"muster/offers/mesos"
)

// When an agent is lost, its offers are rescinded. When the agent returns, its tasks are still running.
func TestLostAgentReturnsWithItsTasks_Long(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	leader := c.settled()
	gateway := c.other(leader)
	var lost *daemon
	for _, d := range c.nodes {
		if d != leader && d != gateway {
			lost = d
		}
	}
	f := subscribe(t, gateway, client.Protobuf, nil)
	ids := f.launch(lost.IP, "stays", 2, "sleep 1000")
	f.in(mesos.TaskState_TASK_RUNNING, ids...)
	before := tasksOf(t, lost, ids...)

	for name, how := range map[string]struct{ lose, find func() }{
		"killed": {lost.Kill, lost.start},
		"frozen": {func() { lost.signal(unix.SIGSTOP) }, func() { lost.signal(unix.SIGCONT) }},
	} {
		f.offered(lost.IP, true)
		how.lose()
		f.offered(lost.IP, false)
		if s := f.status(ids[0]).GetState(); s != mesos.TaskState_TASK_RUNNING {
			t.Errorf("%s: the task became %v right after its agent was lost, want TASK_RUNNING", name, s)
		}
		how.find()
		f.offered(lost.IP, true)
		after := tasksOf(t, lost, ids...)
		for _, id := range ids {
			if before[id].PID != after[id].PID || unix.Kill(after[id].PID, 0) != nil {
				t.Errorf("%s: %s has PID %d, want %d", name, id, after[id].PID, before[id].PID)
			}
		}
		reconciles(t, f, ids...)
	}
	if err := f.session.Kill(t.Context(), &mesos.TaskID{Value: &ids[0]}, nil); err != nil {
		t.Fatal(err)
	}
	f.in(mesos.TaskState_TASK_KILLED, ids[0])
}

func (d *daemon) signal(s unix.Signal) {
	d.t.Helper()
	if err := d.Signal(s); err != nil {
		d.t.Fatal(err)
	}
}

// offered waits until the framework holds an offer from host or, if want is false, holds none.
func (f *framework) offered(host string, want bool) {
	f.t.Helper()
	await(f.t, map[bool]string{true: "an offer of ", false: "the offers to be rescinded for "}[want]+host, func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		for _, o := range f.offers {
			if o.GetHostname() == host {
				return want
			}
		}
		return !want
	})
}

// Without a quorum, calls fail with an explanation and tasks keep running. The cluster works again as soon as one voter
// returns.
func TestMajorityLost_Long(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	leader := c.settled()
	last := c.other(leader)
	f := subscribe(t, last, client.Protobuf, nil)
	ids := f.launch(last.IP, "runs", 2, "sleep 1000")
	f.in(mesos.TaskState_TASK_RUNNING, ids...)
	before := tasksOf(t, last, ids...)
	for _, d := range c.nodes {
		if d != last {
			d.Kill()
		}
	}
	await(t, "a call that finds no leader", func() bool {
		code, text := post(t, "http://"+last.API()+"/api/v1/scheduler", f.session.ID(), `{"framework_id":{"value":"`+f.id()+`"},"type":"REVIVE"}`)
		return code == http.StatusServiceUnavailable && text != ""
	})
	for path, want := range map[string]int{"/state": http.StatusServiceUnavailable, "/health": http.StatusOK, "/metrics/snapshot": http.StatusOK, "/muster/v1/nodes": http.StatusOK} {
		if code, text := get(t, "http://"+last.API()+path); code != want {
			t.Errorf("%s: %d %.200s", path, code, text)
		}
	}
	code, body := post(t, "http://"+last.API()+"/api/v1", "", `{"type":"UPDATE_QUOTA","update_quota":{"quota_configs":[{"role":"x"}]}}`)
	if code != http.StatusServiceUnavailable || body == "" {
		t.Errorf("a quota: %d %s", code, body)
	}
	reported := string(last.muster("quorum", "--api", last.API()))
	for _, want := range []string{"No leader is known", "cannot make changes", " of 3; required: 2", "muster recover"} {
		if !strings.Contains(reported, want) {
			t.Errorf("muster quorum does not print %q: %s", want, reported)
		}
	}
	leader.start()
	c.settled()
	more := f.launch(last.IP, "more", 1, "true")
	f.in(mesos.TaskState_TASK_FINISHED, more...)
	for id, u := range tasksOf(t, last, ids...) {
		if u.PID != before[id].PID {
			t.Errorf("%s has PID %d, want %d", id, u.PID, before[id].PID)
		}
	}
	if n := f.count(func() int { return f.subscribed }); n != 1 {
		t.Errorf("received SUBSCRIBED %d times, want 1", n)
	}

	// Simulate a power failure. After the restart, none of the running nodes has had contact with the missing voter.
	leader.Kill()
	last.Kill()
	leader.start()
	last.start()
	c.settled()
	await(t, "the missing node to be reported", func() bool {
		m, err := leader.Members(t.Context())
		return err == nil && len(m.Nodes) == 3 && slices.ContainsFunc(m.Nodes, func(n cluster.Member) bool { return !n.Alive && n.Name != "" })
	})
	var all struct{ Away []struct{ Node string } }
	// A node that has just started may delay this query for longer than the timeout of one request.
	await(t, "a response to the query of all nodes", func() bool {
		return leader.GetJSON(t.Context(), "/muster/v1/oversubscription?node=*", &all) == nil
	})
	if len(all.Away) != 1 {
		t.Fatalf("unreachable nodes: got %+v, want one", all.Away)
	}
	if err := leader.GetJSON(t.Context(), "/muster/v1/oversubscription?node="+all.Away[0].Node, &all); err == nil || !strings.Contains(err.Error(), "unresponsive") {
		t.Errorf("request for the node by name: got %v, want an unresponsive-node error", err)
	}
}
