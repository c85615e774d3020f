package e2e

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

	"muster/deploy/e2e/cluster"
	"muster/isolate/isolatetest"
	"muster/node/client"
	"muster/offers/mesos"
)

// These tests cover failures in an unattended cluster with default settings.

// The timeout for an unresponsive agent keeps running across leader changes. In this test, the first leader's machine
// dies and the second leader is killed 55 s later. The third leader must not restart the timeout for the dead machine's
// agent.
func TestAgentTimeoutSpansFailovers_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	all := machines(t, nil, "koeln", "bonn", "aachen")
	await(t, "three voters", func() bool { return len(all[0].members().Voters()) == 3 })
	dies := settle(t, all)
	rest := allBut(all, dies)
	f := subscribe(t, rest[0].daemon, client.Protobuf, nil)
	ids := f.launch(dies.name, "there", 1, "sleep 1000")
	f.in(mesos.TaskState_TASK_RUNNING, ids...)
	job := filepath.Join(t.TempDir(), "job.json")
	text := `{"id":"there","run":{"cmd":"sleep 1000","cpus":0.1,"mem":32,"disk":0,"placement":{"constraints":[{"attribute":"hostname","operator":"EQ","value":"` + dies.name + `"}]}}}`
	if err := os.WriteFile(job, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	says := func(word string, args ...string) func() bool {
		return func() bool {
			out, err := rest[0].tryLocal(args...)
			return err == nil && strings.Contains(string(out), word)
		}
	}
	rest[0].runLocal("job", "run", job)
	rest[0].runLocal("job", "start", "there")
	await(t, "the job to run", says("ACTIVE", "job", "show", "there"))
	dies.kill()
	died := time.Now()
	second := settle(t, rest)
	if err := cluster.Pause(t.Context(), time.Until(died.Add(55*time.Second))); err != nil {
		t.Fatal(err)
	}
	second.kill()
	changed := time.Now()
	second.begin()
	third := settle(t, rest)
	awaitFor(t, 2*testTimeout, "the agent to be marked unreachable", func() bool {
		n, err := third.daemon.Metric(t.Context(), "master/slaves_unreachable")
		return err == nil && n == 1
	})
	if time.Since(died) < 60*time.Second || time.Since(changed) >= 75*time.Second {
		t.Errorf("unexpected timing: the node was marked unreachable %v after it died, %v after the second leader died",
			time.Since(died), time.Since(changed))
	}
	await(t, "the log to report the unreachable agent", func() bool { return strings.Contains(rest[0].tail()+rest[1].tail(), `msg="agent marked unreachable`) })
	await(t, "the job to fail", says("FAILED", "job", "show", "there"))
	await(t, "the agent to be listed", says("unreachable or gone: "+dies.name, "agents"))
	if n, err := third.daemon.Metric(t.Context(), "registrar/log/voters_silent"); err != nil || n != 1 {
		t.Errorf("%v voters are unresponsive, want 1 (%v)", n, err)
	}
	dies.begin()
	await(t, "the job's run to be reopened when its task is back", says("ACTIVE", "job", "show", "there"))
}

func TestLaunchBurstDoesNotBlockOtherFrameworks_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	m := machines(t, nil, "koeln")[0]
	settle(t, []*machine{m})
	bursts := subscribe(t, m.daemon, client.Protobuf, nil)
	o := bursts.offer("")
	other := subscribe(t, m.daemon, client.Protobuf, nil)
	var ids []string
	var tasks []*mesos.TaskInfo
	for i := range 200 {
		one := task(o, fmt.Sprint("burst-", i), "true")
		one.Resources[0].Scalar.Value, one.Resources[1].Scalar.Value = proto.Float64(0.001), proto.Float64(8)
		ids, tasks = append(ids, one.GetName()), append(tasks, one)
	}
	if err := bursts.session.Accept(t.Context(), 3600, []*mesos.OfferID{o.GetId()}, client.Launch(tasks...)); err != nil {
		t.Fatal(err)
	}
	first := other.launch("", "first", 1, "sleep 1000")
	other.in(mesos.TaskState_TASK_RUNNING, first...)
	for some := range slices.Chunk(ids, 50) { // in chunks, so that each wait fits the timeout on a busy machine
		bursts.in(mesos.TaskState_TASK_FINISHED, some...)
	}
	before := 0
	for _, id := range ids {
		if bursts.status(id).GetTimestamp() < other.status(first[0]).GetTimestamp() {
			before++
		}
	}
	if before > len(ids)*3/4 {
		t.Errorf("unfair scheduling: %d of one framework's %d tasks finished before another framework's first task ran",
			before, len(ids))
	}
}

func TestUnresponsiveFrameworkHoldsFewOffers_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	all := machines(t, nil, "koeln", "bonn")
	settle(t, all)
	silent := subscribe(t, all[0].daemon, client.Protobuf, nil)
	silent.offered("koeln", true)
	silent.offered("bonn", true)
	comes := subscribe(t, all[1].daemon, client.Protobuf, nil)
	comes.offered("koeln", true) // the offer must arrive well before the five-minute offer timeout
	comes.offered("bonn", true)
	comes.teardown()
	held := func() int { return silent.count(func() int { return len(silent.offers) }) }
	await(t, "an offer of the released resources", func() bool { return held() > 0 })
	if out := all[0].runWithInput("", "run", "--follow", "--", "echo", "hello"); out != "hello\n" || held() > 1 {
		t.Errorf("muster run failed while an unresponsive framework held %d offers: %q", held(), out)
	}
}

func TestDaemonSurvivesSIGHUPAndDoctorHandlesFreeze_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	m := machines(t, nil, "koeln")[0]
	settle(t, []*machine{m})
	signal := func(s syscall.Signal) {
		if err := m.cmd.Process.Signal(s); err != nil {
			t.Fatal(err)
		}
	}
	signal(syscall.SIGHUP)
	await(t, "the daemon to log SIGHUP", func() bool { return strings.Contains(m.tail(), "received SIGHUP") })
	if left, err := m.daemon.Metric(t.Context(), "mesh/certificate_remaining_secs"); err != nil || left < (24*time.Hour).Seconds() {
		t.Errorf("the certificate expires in %v s, want at least 24 hours (error: %v)", left, err)
	}
	await(t, "the node's TLS certificate expiry metric", func() bool {
		left, err := m.daemon.Metric(t.Context(), "tls/certificate_remaining_secs")
		return err == nil && left > (30*24*time.Hour).Seconds()
	})
	signal(syscall.SIGSTOP)
	defer signal(syscall.SIGCONT)
	if got, err := m.tryLocal("doctor"); err == nil || !strings.Contains(string(got), "no response within") {
		t.Errorf("doctor on a frozen daemon: unexpected result %s, %v", got, err)
	}
	if _, err := m.tryLocal("nodes"); err == nil || !strings.Contains(err.Error(), "has not responded") {
		t.Errorf("muster nodes on a frozen daemon: got %v, want a timeout", err)
	}
}
