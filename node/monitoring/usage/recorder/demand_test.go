package recorder

import (
	"testing"
	"time"

	"muster/telemetry"
	"muster/telemetry/workload"
)

func TestOnlyRereadsThatDisplaceFilesAreAShortage(t *testing.T) {
	for name, tc := range map[string]struct {
		samples [][2]uint64 // MemTotal and MemRefaulted, in MiB
		want    float64
	}{
		"at the limit":         {[][2]uint64{{255, 0}, {255, 40}, {255, 80}}, 256},
		"on a full node":       {[][2]uint64{{200, 0}, {200, 80}}, 128},
		"a few rereads":        {[][2]uint64{{255, 0}, {255, 40}}, 0},
		"a cold start":         {[][2]uint64{{100, 90}, {200, 190}}, 0},
		"a sample that is low": {[][2]uint64{{255, 0}, {255, 40}, {255, 0}, {255, 41}}, 0},
	} {
		c, now := container{demand: demand{request: workload.Resources{Mem: 128}}}, time.Unix(3000, 0)
		var got float64
		for _, s := range tc.samples {
			now = now.Add(time.Second)
			sample := telemetry.Sample{At: now, MemTotal: s[0] * mib, MemRefaulted: s[1] * mib, MemLimit: 256 * mib}
			got = max(got, c.advance(now, telemetry.Usage{Sample: sample}).RereadMem)
		}
		if got != tc.want {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}

func TestTimeLostInContentionCountsAsBusy(t *testing.T) {
	runNode(t, func(t *testing.T, n *node) {
		u := n.replace("job", 1)
		n.Observe(time.Now(), &n.agent)
		c := n.containers["0"]
		c.workload, c.demand.request.CPUs = "/web", 0.5
		for range 90 {
			u.Throttled, u.Periods = u.Throttled+time.Minute, u.Periods+1
			n.pass(time.Minute)
		}
		if s := n.Report(0).Days["/web"].Summary(); s.BusyCPUs != 2 || s.StarvedCPUs != 0.5 || s.CappedCPUs != 0.5 {
			t.Errorf("got %+v", s)
		}
	})
}

func TestBatchServiceCanBeThrottledButNotStarved(t *testing.T) {
	for _, tc := range []struct {
		batch             bool
		waited, throttled time.Duration // per minute
		want              bool
	}{
		{batch: false, waited: time.Minute, want: true},
		{batch: true, waited: time.Minute, want: false},
		{batch: true, throttled: time.Minute, want: true},
	} {
		runNode(t, func(t *testing.T, n *node) {
			u := n.replace("job", 1)
			n.agent.Tasks[0].Batch = tc.batch
			n.causes = map[string]time.Duration{"neighbor": time.Minute}
			n.Observe(time.Now(), &n.agent)
			c := n.containers["0"]
			c.workload, c.demand.request.CPUs = "/web", 0.5

			for range 10 {
				u.Preempted += tc.waited
				u.Throttled += tc.throttled
				n.pass(time.Minute)
			}

			_, contended := c.detector.Current()
			s := n.Report(0).Days["/web"].Summary()
			if contended != tc.want || (s.StarvedCPUs > 0) != tc.want || s.WaitedSeconds != 10*tc.waited.Seconds() {
				t.Errorf("%+v: got contended = %t and %+v", tc, contended, s)
			}
		})
	}
}
