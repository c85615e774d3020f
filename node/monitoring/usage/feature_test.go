package usage

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/feature"
	"muster/node/feature/featuretest"
	"muster/node/monitoring/usage/recorder"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/registry"
	"muster/offers/view"
	"muster/telemetry/workload"
)

// testLeader runs the feature in virtual time. The peer "worker" is confined.
type testLeader struct {
	*Feature
	t      *testing.T
	terms  *feature.Terms
	view   *view.View
	placed map[string][]string
	end    func()
	writes atomic.Int64
}

func runLeader(t *testing.T, test func(*testing.T, *testLeader)) {
	synctest.Test(t, func(t *testing.T) {
		l := &testLeader{t: t, terms: featuretest.Terms(featuretest.NewLog()), view: view.New(), end: func() {}}
		l.Feature = New(Config{
			Log: slog.New(slog.DiscardHandler), IsConfined: func(peer string) bool { return peer == "worker" },
			View:        func(context.Context) (*view.View, error) { return l.view, nil },
			PlacedTasks: func(string) map[string][]string { return l.placed },
		})
		l.elect()
		defer func() { l.end() }()
		test(t, l)
	})
}

func (l *testLeader) Lead(term *feature.Term) {
	term.OnCommit(func(*registry.Op) { l.writes.Add(1) })
	l.Feature.Lead(term)
}

func (l *testLeader) elect() {
	l.end()
	_, l.end = l.terms.Begin(l.t.Context(), 1, l)
}

// report sends a node's total for today, with contention.
func (l *testLeader) report(peer, id string, d workload.Day) recorder.Response {
	l.t.Helper()
	d.From, d.To = time.Now().Truncate(24*time.Hour).Unix(), time.Now().Unix()
	body, err := json.Marshal(recorder.Report{
		Days: map[string]workload.History{id: {d}}, Wanted: []string{id}, Contention: map[string]workload.Contention{id: {}},
	})
	if err != nil {
		l.t.Fatal(err)
	}
	response, err := l.receiveReport(feature.WithSender(httptest.NewRequest("POST", "/", bytes.NewReader(body)), feature.Sender{Peer: peer}))
	if err != nil {
		l.t.Fatal(err)
	}
	return response.(recorder.Response)
}

func TestPeakSurvivesItsNodeAndTheLeader(t *testing.T) {
	runLeader(t, func(t *testing.T, l *testLeader) {
		l.report("lost", "/web", workload.Day{Seconds: 10, PeakMem: 855})
		l.report("other", "/web", workload.Day{Seconds: 5, PeakMem: 20})
		time.Sleep(2 * peakDelay)
		l.elect()
		if got := l.report("other", "/web", workload.Day{Seconds: 5, PeakMem: 20})["/web"]; got.PeakMem != 855 || got.Seconds != 15 {
			t.Errorf("got %+v", got)
		}
		time.Sleep(16 * 24 * time.Hour)
		if c := l.leading.Load(); len(c.summaries())+len(c.contention()) > 0 {
			t.Errorf("%v and %v have not expired", c.summaries(), c.contention())
		}
	})
}

func TestSteadyWorkloadIsStoredTwiceADay(t *testing.T) {
	runLeader(t, func(t *testing.T, l *testLeader) {
		for day, limit := range []int64{8, 2, 2} {
			for minute := range 24 * 60 {
				l.report("node", "/web", workload.Day{Seconds: float64(60 * minute), PeakMem: 100})
				time.Sleep(time.Minute)
			}
			if n := l.writes.Swap(0); n == 0 || n > limit {
				t.Errorf("day %d: %d writes, want 1 to %d", day, n, limit)
			}
		}
	})
}

func TestOldestCheckpointsAreTrimmed(t *testing.T) {
	runLeader(t, func(t *testing.T, l *testLeader) {
		for _, id := range []string{"/old", "/new"} {
			l.report("node", id, workload.Day{PeakMem: 100})
			time.Sleep(2 * checkpointInterval)
		}
		c := l.leading.Load()
		err := c.checkpoints.Update(t.Context(), func(tx *feature.Tx[checkpoint]) error { c.trim(tx, 1); return nil })
		if ids := c.storedIDs(); err != nil || len(ids) != 1 || ids[0] != "/new" {
			t.Errorf("got %v, %v", ids, err)
		}
	})
}

func TestWorkerSpeaksOnlyOfItsOwnWorkloads(t *testing.T) {
	runLeader(t, func(t *testing.T, l *testLeader) {
		framework := &mesos.FrameworkID{Value: new("f")}
		l.view.Apply(view.FrameworkEvent(&master.Response_GetFrameworks_Framework{
			FrameworkInfo: &mesos.FrameworkInfo{Id: framework, Name: new("metronome"), Principal: new(acl.BuiltInPrincipal)},
		}))
		for peer, job := range map[string]string{"worker": "own", "voter": "foreign"} {
			agent := &mesos.AgentID{Value: new("agent-" + peer)}
			admit := &registry.AdmitAgent{Agent: &mesos.AgentInfo{Id: agent, Hostname: &peer}, PeerId: &peer}
			if err := l.terms.Current().Commit(t.Context(), &registry.Op{Op: &registry.Op_AdmitAgent{AdmitAgent: admit}}); err != nil {
				t.Fatal(err)
			}
			l.view.Apply(view.TaskEvent(&mesos.Task{TaskId: &mesos.TaskID{Value: new(job + "_1")}, FrameworkId: framework, AgentId: agent}, nil, false))
			l.view.Apply(view.TaskRemovedEvent("f", job+"_1", true))
		}
		for range 2 {
			c, got := l.leading.Load(), l.report("worker", "foreign", workload.Day{PeakMem: 1})
			if len(got)+len(c.summaries())+len(c.contention()) > 0 {
				t.Errorf("got %v, %v and %v for another node's job", got, c.summaries(), c.contention())
			}
		}
		if got := l.report("worker", "own", workload.Day{PeakMem: 1}); got["own"].PeakMem != 1 {
			t.Errorf("got %v for its own job", got)
		}
	})
}

func TestRepeatedReportIsCountedOnce(t *testing.T) {
	runLeader(t, func(t *testing.T, l *testLeader) {
		l.report("other", "/web", workload.Day{Seconds: 5})
		for _, seconds := range []float64{10, 10, 30} { // each report has the node's total for the day
			if got := l.report("node", "/web", workload.Day{Seconds: seconds})["/web"].Seconds; got != seconds+5 {
				t.Errorf("got a total of %v seconds after a report of %v, want %v", got, seconds, seconds+5)
			}
		}
	})
}

func TestLeaderKeepsNoMoreHistoriesThanItsNodes(t *testing.T) {
	runLeader(t, func(t *testing.T, l *testLeader) {
		l.report("other", "/job0", workload.Day{Seconds: 5})
		const reported = 2 * recorder.MaxWorkloads
		for i := range reported {
			l.report("node", fmt.Sprint("/job", i), workload.Day{Seconds: 1})
			time.Sleep(time.Second)
		}
		c := l.leading.Load()
		c.mu.Lock()
		defer c.mu.Unlock()
		if got := max(len(c.totals), len(c.unstored), len(c.nodes["node"].days)); got > recorder.MaxWorkloads*11/10 {
			t.Errorf("the leader has %d histories, want about %d", got, recorder.MaxWorkloads)
		}
		for id, want := range map[string]bool{"/job0": true, "/job1": false, fmt.Sprint("/job", reported-1): true} {
			if got := c.totals[id] != nil; got != want {
				t.Errorf("%s is kept: %v, want %v", id, got, want)
			}
		}
	})
}

func TestReportOfARunningTaskNeedsNoScanOfAllTasks(t *testing.T) {
	runLeader(t, func(t *testing.T, l *testLeader) {
		l.view.Apply(view.FrameworkEvent(&master.Response_GetFrameworks_Framework{FrameworkInfo: &mesos.FrameworkInfo{
			Id: &mesos.FrameworkID{Value: new("f")}, Name: new("metronome"), Principal: new(acl.BuiltInPrincipal),
		}}))
		l.placed = map[string][]string{"f": {"job_1"}}
		got := l.report("worker", "job", workload.Day{PeakMem: 100})
		if got["job"].PeakMem != 100 || l.leading.Load().placements.cached() != nil {
			t.Errorf("got %+v, want the report to be accepted without an index of all tasks", got)
		}
	})
}

func TestReportOfAnEndedTaskNeedsNoScanOfRunningTasks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v, framework := view.New(), &mesos.FrameworkID{Value: new("f")}
		v.Apply(view.FrameworkEvent(&master.Response_GetFrameworks_Framework{FrameworkInfo: &mesos.FrameworkInfo{
			Id: framework, Name: new("metronome"), Principal: new(acl.BuiltInPrincipal),
		}}))
		for _, id := range []string{"running_1", "ended_1"} {
			v.Apply(view.TaskEvent(&mesos.Task{TaskId: &mesos.TaskID{Value: &id}, FrameworkId: framework}, nil, false))
		}
		began := time.Now()
		got, err := new(placements).update(t.Context(), func(context.Context) (*view.View, error) {
			if time.Since(began) >= viewDelay { // the view lags behind the placed tasks
				v.Apply(view.TaskRemovedEvent("f", "ended_1", true))
			}
			return v, nil
		})
		if err != nil || len(got) != 1 || !got[placed{workload: "ended"}] {
			t.Errorf("got %v (error %v), want only the workload that has ended", got, err)
		}
	})
}
