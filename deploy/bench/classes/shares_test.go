//go:build classes

package classes

import (
	"fmt"
	"math"
	"os"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

const (
	idlePeriod     = 30 * time.Second // the jobs run next to an idle service
	busyPeriod     = 40 * time.Second // then the service uses all the CPU that it can get
	shareWindow    = 30 * time.Second
	sampleInterval = 250 * time.Millisecond
)

// A spinner is a task that runs busy loops.
type spinner struct {
	cpus    float64 // its request
	threads int
}

func (s spinner) command() string {
	return strings.Repeat("while :; do :; done & ", s.threads) + "wait"
}

// A scenario is two jobs next to one service.
type scenario struct {
	name    string
	jobs    [2]spinner
	service spinner
}

func scenarios() []scenario {
	cpus, threads := float64(runtime.NumCPU()), 2*runtime.NumCPU()
	return []scenario{
		{"single", [2]spinner{{0.25, 1}, {0.75, 1}}, spinner{cpus / 4, threads}},
		{"multi", [2]spinner{{cpus / 8, threads}, {3 * cpus / 8, threads}}, spinner{cpus / 4, threads}},
		// The requests add up to the whole machine.
		{"mixed", [2]spinner{{0.5, 1}, {3*cpus/4 - 0.5, threads}}, spinner{cpus / 4, threads}},
	}
}

// shares is the result of a scenario.
type shares struct {
	worstWindow float64 // lowest ratio of a job's CPU time to its request, in any shareWindow
	serviceCPUs float64 // used by the busy service
	available   float64 // the part of all requests, at most 1, that the machine's other processes left in the busy period

	// The deviation in percent of the ratio of the jobs' CPU times from the ratio of their requests, by the service's
	// state. A state is missing if the requests do not determine the ratio in it.
	ratioError map[string]float64
}

// BenchmarkShares reports the CPU time that jobs receive in each scenario.
func BenchmarkShares(b *testing.B) {
	for _, s := range scenarios() {
		b.Run(s.name, func(b *testing.B) {
			got := s.run(b)
			b.ReportMetric(got.worstWindow, "used/requested")
			b.ReportMetric(got.serviceCPUs, "service-cpus")
			for state, percent := range got.ratioError {
				b.ReportMetric(percent, state+"-error-%")
			}
		})
	}
}

// TestJobsGetTheirShares checks the goals of BenchmarkShares, for the cgroup v2 VM.
func TestJobsGetTheirShares(t *testing.T) {
	for _, s := range scenarios() {
		t.Run(s.name, func(t *testing.T) {
			got := s.run(t)
			t.Logf("%+v", got)
			// An emulated daemon needs a tenth of the machine. If all CPUs are requested, the jobs bear their part of that,
			// and the time until their promotion is not repaid out of the service's request.
			want := 0.95
			if got.available < 0.95 {
				want = 0.9 * max(got.available, 0.8)
			}
			if got.worstWindow < want {
				t.Errorf("a job received %.3f of its request in %v, want at least %.3f", got.worstWindow, shareWindow, want)
			}
			for state, percent := range got.ratioError {
				if percent > 10 {
					t.Errorf("next to the %s service, the jobs' ratio is off by %.1f%%, want at most 10%%", state, percent)
				}
			}
		})
	}
}

func (s scenario) run(t testing.TB) shares {
	n := startNode(t, nil)
	n.muster("service", "run", n.writeDefinition(e2e.Object{
		"id": "server", "cpus": s.service.cpus, "mem": 64, "cmd": "mkfifo start; cat start; " + s.service.command(),
	}))
	var pids []int
	for i, job := range s.jobs {
		id := fmt.Sprint("spinner", i)
		n.muster("job", "run", n.writeDefinition(e2e.Object{
			"id": id, "run": e2e.Object{"cpus": job.cpus, "mem": 64, "cmd": job.command()},
		}))
		n.muster("job", "start", id)
		pids = append(pids, n.awaitTasks(id, 1)...)
	}
	service := n.awaitTasks("server", 1)[0]
	pids = append(pids, service)

	idle := n.recordCPU(pids, idlePeriod)
	n.wakeService(service)
	busy := n.recordCPU(pids, busyPeriod)

	got := shares{
		worstWindow: s.worstWindow(slices.Concat(idle, busy)),
		serviceCPUs: busy[len(busy)-1].cpusSince(busy[0], len(s.jobs)),
		available:   s.available(busy),
		ratioError:  map[string]float64{},
	}
	if got.serviceCPUs < s.service.cpus/2 {
		t.Fatalf("the service used only %.2f CPUs, and requested %v", got.serviceCPUs, s.service.cpus)
	}
	if s.jobs[0].threads == s.jobs[1].threads {
		got.ratioError["busy"] = s.ratioError(busy)
	}
	if min(s.jobs[0].threads, s.jobs[1].threads) > 1 { // otherwise a job has an idle CPU to itself
		got.ratioError["idle"] = s.ratioError(idle)
	}
	return got
}

// wakeService opens and closes the pipe that the service is reading.
func (n node) wakeService(pid int) {
	e2e.NoError(n.t, testbed.Await(n.ctx, "the service to read its pipe", func() bool {
		pipe, err := os.OpenFile(fmt.Sprintf("/proc/%d/cwd/start", pid), os.O_WRONLY|syscall.O_NONBLOCK, 0)
		return err == nil && pipe.Close() == nil
	}))
}

func (n node) recordCPU(pids []int, period time.Duration) []cpuSample {
	samples := []cpuSample{n.sampleCPU(pids)}
	for time.Since(samples[0].at) < period {
		e2e.NoError(n.t, testbed.Pause(n.ctx, sampleInterval))
		samples = append(samples, n.sampleCPU(pids))
	}
	return samples
}

func (s scenario) worstWindow(samples []cpuSample) float64 {
	worst := math.Inf(1)
	for _, first := range samples {
		last := slices.IndexFunc(samples, func(later cpuSample) bool { return later.at.Sub(first.at) >= shareWindow })
		if last < 0 {
			break
		}
		for i, job := range s.jobs {
			worst = min(worst, samples[last].cpusSince(first, i)/job.cpus)
		}
	}
	return worst
}

func (s scenario) available(samples []cpuSample) float64 {
	first, last := samples[0], samples[len(samples)-1]
	used := 0.
	for task := range first.used {
		used += last.cpusSince(first, task)
	}
	return min(used/(s.jobs[0].cpus+s.jobs[1].cpus+s.service.cpus), 1)
}

func (s scenario) ratioError(samples []cpuSample) float64 {
	first, last := samples[0], samples[len(samples)-1]
	used := last.cpusSince(first, 1) / last.cpusSince(first, 0)
	requested := s.jobs[1].cpus / s.jobs[0].cpus
	return 100 * math.Abs(used/requested-1)
}
