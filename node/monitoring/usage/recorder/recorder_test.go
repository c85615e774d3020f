package recorder

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/agent/state"
	"muster/node/feature"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/telemetry"
	"muster/telemetry/workload"
)

// node is a fake agent, meter and leader. Each task uses one CPU.
type node struct {
	*Recorder
	agent   state.Agent
	usage   map[string]*telemetry.Usage
	causes  map[string]time.Duration
	reports int
	failure error
	size    int    // of the cluster
	sent    Report // the last one
}

func runNode(t *testing.T, test func(*testing.T, *node)) {
	synctest.Test(t, func(t *testing.T) {
		n := &node{usage: map[string]*telemetry.Usage{}, agent: state.Agent{Term: 1, Link: state.Link{Registered: true}}}
		n.Recorder = New(n, slog.New(slog.DiscardHandler))
		test(t, n)
	})
}

func (n *node) Usage(id string) (telemetry.Usage, bool)                 { return *n.usage[id], true }
func (n *node) TakeWaitCauses(string) (map[string]time.Duration, error) { return n.causes, nil }

func (n *node) Send(_ context.Context, _ feature.Request, body []byte) ([]byte, error) {
	n.reports++
	n.sent = Report{}
	if err := json.Unmarshal(body, &n.sent); err != nil {
		return nil, err
	}
	return []byte(`{"job": {"observedSeconds": 500000, "peakCpus": 3}}`), n.failure
}

// replace makes a new task of a job the only task. Its container's ID is the number of earlier tasks.
func (n *node) replace(job string, peak uint64) *telemetry.Usage {
	id := fmt.Sprint(len(n.usage))
	n.usage[id] = &telemetry.Usage{Added: time.Now(), MemPeak: peak * mib}
	n.agent.Tasks = []*state.Task{{
		Framework: &mesos.FrameworkInfo{Name: new("metronome"), Principal: new(acl.BuiltInPrincipal)},
		Task:      &mesos.Task{TaskId: &mesos.TaskID{Value: new(job + "_" + id)}}, ContainerID: id, Running: true, Launched: time.Now(),
	}}
	return n.usage[id]
}

func (n *node) pass(d time.Duration) {
	for range d / time.Minute {
		time.Sleep(time.Minute)
		for _, t := range n.agent.Tasks {
			u := n.usage[t.ContainerID]
			u.At, u.CPU = time.Now(), u.CPU+time.Minute
		}
		if n.Observe(time.Now(), &n.agent); len(n.due) > 0 {
			<-n.due
			n.upload(context.Background(), n, n.size)
		}
	}
}

func (n *node) summary() workload.Summary { return n.Report(0).Days["job"].Summary() }

func TestHistorySurvivesReplacementsAndRestarts(t *testing.T) {
	runNode(t, func(t *testing.T, n *node) {
		n.replace("job", 855)
		n.pass(time.Hour)
		u := n.replace("job", 100)
		n.pass(time.Hour)
		u.Added, u.CPU = time.Now(), 0 // the node restarts the container
		n.pass(time.Hour)
		saved, err := n.MarshalBinary()
		n.Recorder = New(n, n.log)
		if err := errors.Join(err, n.UnmarshalBinary(saved)); err != nil {
			t.Fatal(err)
		}
		n.pass(time.Minute + time.Hour)
		if s := n.summary(); s.PeakMem != 855 || s.CPUSeconds != 4*3600 || s.Seconds != 4*3600 || s.BusyCPUs != 1 {
			t.Errorf("got %+v", s)
		}
		n.pass(15 * 24 * time.Hour)
		if s := n.summary(); s.PeakMem != 100 {
			t.Errorf("got %+v, want only the running instance's peak", s)
		}
		u.MemPeak, n.reports = 400*mib, 0
		if n.pass(time.Minute); n.reports != 1 {
			t.Error("a peak below an expired one was not reported")
		}
	})
}

func TestOOMKillBetweenTwoSamplesIsRecordedOnce(t *testing.T) {
	for peak, want := range map[uint64]float64{128: 128, 0: 128, 60: 0} {
		runNode(t, func(t *testing.T, n *node) {
			u := n.replace("job", 1)
			u.At, u.Final, u.OOMKills, u.MemLimit, u.MemTotalPeak = time.Now(), true, 1, 128*mib, mib
			n.agent.Tasks[0].FinalMemory = state.FinalMemory{Peak: peak * mib, OOM: true}
			n.agent.Tasks[0].Task.Limits = map[string]*mesos.Value_Scalar{"mem": {Value: new(128.0)}}
			n.agent.Completed, n.agent.Tasks = n.agent.Tasks, nil
			n.pass(time.Hour)
			if s := n.summary(); s.OOMKills != 1 || s.OOMLimit != want || s.PeakMem < float64(peak) {
				t.Errorf("kernel's peak %d: got %+v", peak, s)
			}
		})
	}
}

func TestFinalPeakExcludesCacheUnlessItWasDisplaced(t *testing.T) {
	for peak, want := range map[uint64]float64{900: 200, 1000: 1000} {
		c := container{workload: "job", exit: &state.Task{FinalMemory: state.FinalMemory{Peak: peak * mib}, Task: &mesos.Task{
			Limits: map[string]*mesos.Value_Scalar{"mem": {Value: new(1000.0)}},
		}}}
		c.last.MemTotal = 700 * mib
		if d, _ := c.measureExit(time.Now()); d.PeakMem != want {
			t.Errorf("kernel's peak %d: got %v, want %v", peak, d.PeakMem, want)
		}
	}
}

func TestSetUpOfAShortTaskIsNoHighUsage(t *testing.T) {
	runNode(t, func(t *testing.T, n *node) {
		u := n.replace("job", 1)
		u.At, u.CPU = u.Added.Add(time.Microsecond), 10*time.Millisecond
		if n.Observe(time.Now(), &n.agent); n.summary().MeanCPUs() != 0.01 {
			t.Errorf("got %+v", n.summary())
		}
	})
}

func TestNodeReportsHourlyAndWhenItMatters(t *testing.T) {
	runNode(t, func(t *testing.T, n *node) {
		expect := func(when string, d time.Duration, want int) {
			t.Helper()
			n.reports = 0
			if n.pass(d); n.reports != want {
				t.Errorf("%s: %d reports, want %d", when, n.reports, want)
			}
		}
		expect("without tasks", 5*time.Hour, 0)
		u := n.replace("job", 100)
		expect("a new task", time.Minute, 1)
		if p := n.Prior("0"); p.Observed != 500000*time.Second || p.Peak[0] != 3 {
			t.Errorf("got the prior %+v, want the leader's", p)
		}
		expect("steady usage", 5*time.Hour, 5)
		u.MemPeak, n.failure = 110*mib, feature.ErrNoLeader
		expect("a new peak, without a leader", 3*time.Minute, 3)
		n.agent.Term, n.failure = 2, nil
		expect("a new leader", 10*time.Minute, 1)
	})
}

func TestLargestGroupLosesItsLeastRecentlyActiveWorkload(t *testing.T) {
	runNode(t, func(t *testing.T, n *node) {
		n.agent.Registered = false
		n.replace("bank.job", 1)
		n.pass(time.Minute)
		for i := range MaxWorkloads {
			n.replace(fmt.Sprint("shop.job", i), 1)
			n.pass(time.Minute)
		}
		if all := n.Report(0).Days; len(all) != MaxWorkloads || all["shop.job0"] != nil || all["bank.job"] == nil {
			t.Errorf("got %d histories, and %v for the first of /shop", len(all), all["shop.job0"])
		}
	})
}

func TestRolloutInALargeClusterCausesFewAndSmallReports(t *testing.T) {
	runNode(t, func(t *testing.T, n *node) {
		const jobs = 10
		n.size = 5000
		for i := range jobs {
			running := n.agent.Tasks
			n.replace(fmt.Sprint("new", i), 100)
			n.agent.Tasks = append(n.agent.Tasks, running...)
			n.pass(time.Minute)
		}
		if n.reports != jobs/2 || len(n.sent.Days) != 2 {
			t.Errorf("got %d reports, the last with %d workloads; want %d with 2", n.reports, len(n.sent.Days), jobs/2)
		}

		n.pass(time.Hour)
		if len(n.sent.Days) != jobs {
			t.Errorf("the hourly report has %d workloads, want %d", len(n.sent.Days), jobs)
		}
	})
}
