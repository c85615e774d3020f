package mesos

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/client"
	"muster/offers/mesos"
)

// The timeout for an unresponsive agent keeps running across leader changes. In this test, the first leader's machine
// dies and the second leader is killed 55 s later. The third leader must not restart the timeout for the dead machine's
// agent.
func TestAgentTimeoutSpansFailovers_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	all := e2e.StartMachines(t, nil, "koeln", "bonn", "aachen")
	e2e.Await(t, "three voters", func() bool { return len(all[0].Members().Voters()) == 3 })
	dies := e2e.AwaitLeader(t, all)
	rest := e2e.AllBut(all, dies)
	f := e2e.Subscribe(t, rest[0].Node, client.Protobuf, nil)
	ids := f.Launch(dies.Name, "there", 1, "sleep 1000")
	f.AwaitState(mesos.TaskState_TASK_RUNNING, ids...)
	job := filepath.Join(t.TempDir(), "job.json")
	text := `{"id":"there","run":{"cmd":"sleep 1000","cpus":0.1,"mem":32,"disk":0,"placement":{"constraints":[{"attribute":"hostname","operator":"EQ","value":"` + dies.Name + `"}]}}}`
	if err := os.WriteFile(job, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	says := func(word string, args ...string) func() bool {
		return func() bool {
			out, err := rest[0].TryAsRoot(args...)
			return err == nil && strings.Contains(string(out), word)
		}
	}
	rest[0].AsRoot("job", "run", job)
	rest[0].AsRoot("job", "start", "there")
	e2e.Await(t, "the job to run", says("ACTIVE", "job", "show", "there"))
	dies.Node.Kill()
	died := time.Now()
	second := e2e.AwaitLeader(t, rest)
	if err := testbed.Pause(t.Context(), time.Until(died.Add(55*time.Second))); err != nil {
		t.Fatal(err)
	}
	second.Node.Kill()
	changed := time.Now()
	second.Start()
	third := e2e.AwaitLeader(t, rest)
	e2e.AwaitFor(t, 2*e2e.Timeout, "the agent to be marked unreachable", func() bool {
		n, err := third.Node.Metric(t.Context(), "master/slaves_unreachable")
		return err == nil && n == 1
	})
	if time.Since(died) < 60*time.Second || time.Since(changed) >= 75*time.Second {
		t.Errorf("unexpected timing: the node was marked unreachable %v after it died, %v after the second leader died",
			time.Since(died), time.Since(changed))
	}
	e2e.Await(t, "the log to report the unreachable agent", func() bool {
		return strings.Contains(rest[0].LogTail()+rest[1].LogTail(), `msg="agent marked unreachable`)
	})
	e2e.Await(t, "the job to fail", says("FAILED", "job", "show", "there"))
	e2e.Await(t, "the agent to be listed", says("unreachable", "node", "list", "-o", "wide", "--node", dies.Name))
	if n, err := third.Node.Metric(t.Context(), "registrar/log/voters_silent"); err != nil || n != 1 {
		t.Errorf("%v voters are unresponsive, want 1 (%v)", n, err)
	}
	dies.Start()
	e2e.Await(t, "the job's run to be reopened when its task is back", says("ACTIVE", "job", "show", "there"))
}

func TestLaunchBurstDoesNotBlockOtherFrameworks_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	m := e2e.StartMachines(t, nil, "koeln")[0]
	e2e.AwaitLeader(t, []*e2e.Machine{m})
	bursts := e2e.Subscribe(t, m.Node, client.Protobuf, nil)
	o := bursts.TakeOffer("")
	other := e2e.Subscribe(t, m.Node, client.Protobuf, nil)
	var ids []string
	var tasks []*mesos.TaskInfo
	for i := range 200 {
		one := e2e.ShellTask(o, fmt.Sprint("burst-", i), "true")
		one.Resources[0].Scalar.Value, one.Resources[1].Scalar.Value = new(0.001), proto.Float64(8)
		ids, tasks = append(ids, one.GetName()), append(tasks, one)
	}
	if err := bursts.Session.Accept(t.Context(), 3600, []*mesos.OfferID{o.GetId()}, client.Launch(tasks...)); err != nil {
		t.Fatal(err)
	}
	first := other.Launch("", "first", 1, "sleep 1000")
	other.AwaitState(mesos.TaskState_TASK_RUNNING, first...)
	for some := range slices.Chunk(ids, 50) { // in chunks, so that each wait fits the timeout on a busy machine
		bursts.AwaitState(mesos.TaskState_TASK_FINISHED, some...)
	}
	before := 0
	for _, id := range ids {
		if bursts.Status(id).GetTimestamp() < other.Status(first[0]).GetTimestamp() {
			before++
		}
	}
	if before > len(ids)*3/4 {
		t.Errorf("unfair scheduling: %d of one framework's %d tasks finished before another framework's first task ran",
			before, len(ids))
	}
}

func TestUnresponsiveFrameworkHoldsFewOffers_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	all := e2e.StartMachines(t, nil, "koeln", "bonn")
	e2e.AwaitLeader(t, all)
	silent := e2e.Subscribe(t, all[0].Node, client.Protobuf, nil)
	silent.AwaitOffered("koeln", true)
	silent.AwaitOffered("bonn", true)
	comes := e2e.Subscribe(t, all[1].Node, client.Protobuf, nil)
	comes.AwaitOffered("koeln", true) // the offer must arrive well before the five-minute offer timeout
	comes.AwaitOffered("bonn", true)
	comes.Teardown()
	held := func() int { return silent.Count(func() int { return len(silent.Offers) }) }
	e2e.Await(t, "an offer of the released resources", func() bool { return held() > 0 })
	if out := all[0].RunWithInput("", "run", "--follow", "--", "echo", "hello"); out != "hello\n" || held() > 1 {
		t.Errorf("muster run failed while an unresponsive framework held %d offers: %q", held(), out)
	}
}

func TestDaemonSurvivesSIGHUPAndDoctorHandlesFreeze_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	m := e2e.StartMachines(t, nil, "koeln")[0]
	e2e.AwaitLeader(t, []*e2e.Machine{m})
	signal := func(s syscall.Signal) {
		if err := m.Node.Signal(s); err != nil {
			t.Fatal(err)
		}
	}
	signal(syscall.SIGHUP)
	e2e.Await(t, "the daemon to log SIGHUP", func() bool { return strings.Contains(m.LogTail(), "received SIGHUP") })
	if left, err := m.Node.Metric(t.Context(), "mesh/certificate_remaining_secs"); err != nil || left < (24*time.Hour).Seconds() {
		t.Errorf("the certificate expires in %v s, want at least 24 hours (error: %v)", left, err)
	}
	e2e.Await(t, "the node's TLS certificate expiry metric", func() bool {
		left, err := m.Node.Metric(t.Context(), "tls/certificate_remaining_secs")
		return err == nil && left > (30*24*time.Hour).Seconds()
	})
	signal(syscall.SIGSTOP)
	defer signal(syscall.SIGCONT)
	if got, err := m.TryAsRoot("doctor"); err == nil || !strings.Contains(string(got), "no response within") {
		t.Errorf("doctor on a frozen daemon: unexpected result %s, %v", got, err)
	}
	if _, err := m.TryAsRoot("node", "list"); err == nil || !strings.Contains(err.Error(), "has not responded") {
		t.Errorf("muster node list on a frozen daemon: got %v, want a timeout", err)
	}
}
