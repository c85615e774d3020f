package qos

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"
)

// batchMachine simulates the kernel's group scheduling of one service and some jobs. Threads never migrate.
type batchMachine struct {
	rand       *rand.Rand
	cpus       int
	advertised float64
	request    float64 // of the service
	service    float64 // the share of each CPU that the service wants
	system     float64
	jobs       []simulatedJob
	stuck      bool // the kernel ignores the weight of the class

	controller *Controller
	decision   Decision
	at         time.Duration
	promoted   time.Duration
}

type simulatedJob struct {
	request float64
	cpus    []int     // each has one busy thread
	used    []float64 // CPU seconds in each 100 ms
}

func newBatchMachine(seed uint64, cpus int, jobs ...simulatedJob) *batchMachine {
	return &batchMachine{
		rand: rand.New(rand.NewPCG(seed, 0)), cpus: cpus, advertised: float64(cpus), request: .05, jobs: jobs,
		controller: New(Config{}),
	}
}

// shares returns the CPUs that the service and each job get with the current weights.
func (m *batchMachine) shares() (service float64, jobs []float64) {
	w := m.decision.Batch.Weights
	if m.stuck {
		w.Class = 0
	}
	jobs = make([]float64, len(m.jobs))
	for cpu := range m.cpus {
		here := make([]float64, len(m.jobs))
		var sum, all float64
		for i, j := range m.jobs {
			weight, ok := w.Tasks[fmt.Sprint(i)]
			if !ok {
				weight = j.request
			}
			all += weight
			for _, on := range j.cpus {
				if on == cpu {
					here[i] += weight / float64(len(j.cpus))
				}
			}
			sum += here[i]
		}
		class := w.Class * sum / all
		serviceShare := min(m.service, 1/(1+class))
		service += serviceShare
		for i := range jobs {
			if here[i] > 0 {
				jobs[i] += (1 - serviceShare) * here[i] / sum
			}
		}
	}
	return service, jobs
}

// run simulates the given time, with the windows that the controller asks for.
func (m *batchMachine) run(d time.Duration) {
	for end := m.at + d; m.at < end; {
		ticks := 5
		if m.decision.Batch.Urgent {
			ticks = 1
		}
		window := time.Duration(ticks) * 100 * time.Millisecond
		m.at += window
		if m.decision.Batch.Weights.Class > 0 {
			m.promoted += window
		}
		waited := func(cpus float64) time.Duration { return time.Duration(cpus * float64(window)) }

		service, shares := m.shares()
		l := Sample{At: m.at, Window: window, Capacity: float64(m.cpus), Advertised: m.advertised, System: m.system}
		l.NonRevocable = []NonRevocable{
			{ID: "web", CPUs: service, Request: m.request, Waited: waited(m.service*float64(m.cpus) - service)},
		}
		for i, share := range shares {
			j := &m.jobs[i]
			threads := float64(len(j.cpus))
			used := min(share*(.9+.2*m.rand.Float64()), threads)
			for range ticks {
				j.used = append(j.used, used/10)
			}
			t := NonRevocable{ID: fmt.Sprint(i), Batch: true, Request: j.request, CPUs: used, Stalled: used == 0}
			if used > 0 {
				t.Waited = waited(threads - used)
			}
			l.NonRevocable = append(l.NonRevocable, t)
		}
		m.decision = m.controller.Step(l)
	}
}

// extremes returns the lowest and highest average usage of any 30 s, ignoring the given time at the start.
func (j simulatedJob) extremes(skip time.Duration) (lowest, highest float64) {
	lowest = math.Inf(1)
	for from := int(skip / (100 * time.Millisecond)); from+300 <= len(j.used); from++ {
		sum := 0.
		for _, seconds := range j.used[from : from+300] {
			sum += seconds
		}
		lowest, highest = min(lowest, sum/30), max(highest, sum/30)
	}
	return lowest, highest
}

func TestBatchTasksGetTheirRequestsNextToABusyService(t *testing.T) {
	for seed := range uint64(200) {
		m := newBatchMachine(seed, 1+int(seed%8))
		load := make([]float64, m.cpus)
		for range 1 + m.rand.IntN(4) {
			j := simulatedJob{cpus: m.rand.Perm(m.cpus)[:1+m.rand.IntN(m.cpus)]}
			room := 1.
			for _, cpu := range j.cpus {
				room = min(room, .9-load[cpu])
			}
			perThread := room * (.2 + .8*m.rand.Float64())
			if j.request = perThread * float64(len(j.cpus)); j.request < .05 {
				continue
			}
			for _, cpu := range j.cpus {
				load[cpu] += perThread
			}
			m.jobs = append(m.jobs, j)
		}

		for range m.rand.IntN(4) {
			m.run(time.Duration(m.rand.IntN(40_000)) * time.Millisecond)
			m.service = 1
			m.run(time.Duration(m.rand.IntN(8000)) * time.Millisecond)
			m.service = 0
		}
		m.run(time.Duration(5+m.rand.IntN(40)) * time.Second)
		repaid := m.at + maxBurst + burstHorizon
		m.service = 1
		m.run(time.Minute)
		for _, j := range m.jobs {
			if lowest, _ := j.extremes(0); lowest < .95*j.request {
				t.Errorf("seed %d: a job got %.3f of %.3f CPUs", seed, lowest, j.request)
			}
			if _, highest := j.extremes(repaid); highest > 1.1*max(j.request, minClassCPUs) {
				t.Errorf("seed %d: a job took %.3f CPUs, but requested %.3f", seed, highest, j.request)
			}
		}

		m.service = .01
		m.run(200 * time.Millisecond)
		if w := m.decision.Batch.Weights; w.Class != 0 {
			t.Errorf("seed %d: weights after the service has calmed down = %+v, want the class to yield", seed, w)
		}
	}
}

func TestBatchTasksKeepYieldingIfServicesAreNotTheCause(t *testing.T) {
	one := func(request float64, cpu int) simulatedJob { return simulatedJob{request: request, cpus: []int{cpu}} }
	for name, c := range map[string]struct {
		jobs                        []simulatedJob
		service, system, advertised float64
	}{
		"they get more than they request": {jobs: []simulatedJob{one(.5, 0), one(.5, 1)}, service: .4},
		"they wait for each other":        {jobs: []simulatedJob{one(.55, 0), one(.55, 0), one(.55, 1)}, service: .1},
		"one has more threads":            {jobs: []simulatedJob{one(.6, 0), {request: .1, cpus: []int{0, 0, 0, 0, 1}}}, service: .3},
		"they request the whole machine":  {jobs: []simulatedJob{one(.975, 0), one(.975, 1)}, service: .03, system: .2},
		"the node advertises more CPUs":   {jobs: []simulatedJob{one(2, 0), one(2, 1)}, service: .4, advertised: 8},
	} {
		m := newBatchMachine(1, 2, c.jobs...)
		m.service = c.service
		m.system = c.system
		m.advertised = c.advertised
		m.run(time.Minute)
		if m.promoted > 0 {
			t.Errorf("%s: the class stopped yielding for %s", name, m.promoted)
		}
	}
}

func TestBatchTasksLeaveServicesTheirRequests(t *testing.T) {
	m := newBatchMachine(1, 2, simulatedJob{request: 4, cpus: []int{0, 1}})
	m.advertised = 8
	m.request = 4
	m.service = 1
	m.run(time.Minute)
	if _, highest := m.jobs[0].extremes(0); highest > 1.05 {
		t.Errorf("the job took %.2f of 2 CPUs, but requested half of the node", highest)
	}
}

func TestTinyBatchRequestStillMakesProgress(t *testing.T) {
	m := newBatchMachine(1, 2, simulatedJob{request: .01, cpus: []int{0}})
	m.service = 1
	m.run(time.Minute)
	if lowest, _ := m.jobs[0].extremes(0); lowest < .95*minClassCPUs {
		t.Errorf("the job got %.3f CPUs", lowest)
	}
}

func TestBatchTasksShareByRequestsHoweverTheirThreadsArePlaced(t *testing.T) {
	m := newBatchMachine(1, 3, simulatedJob{request: .25, cpus: []int{0, 1, 2}}, simulatedJob{request: .75, cpus: []int{0, 0, 0, 0, 0, 0, 1, 2}})
	m.run(time.Minute)
	if lowest, highest := m.jobs[0].extremes(0); lowest < .7 || highest > .8 {
		t.Errorf("the smaller job got %.2f to %.2f of 3 CPUs, want a quarter", lowest, highest)
	}
}

func TestBatchTasksShareByRequestsNextToOneThatHasItsOwnCPU(t *testing.T) {
	m := newBatchMachine(1, 3, simulatedJob{request: .25, cpus: []int{0, 1}},
		simulatedJob{request: .75, cpus: []int{0, 0, 0, 0, 0, 0, 1}}, simulatedJob{request: .1, cpus: []int{2}})
	m.run(time.Minute)
	if lowest, highest := m.jobs[0].extremes(10 * time.Second); lowest < .46 || highest > .54 {
		t.Errorf("the smaller job got %.2f to %.2f of 2 CPUs, want a quarter", lowest, highest)
	}
}

func TestSingleThreadKeepsItsRequestNextToATaskWithItsOwnCPU(t *testing.T) {
	m := newBatchMachine(1, 2, simulatedJob{request: .65, cpus: []int{0}}, simulatedJob{request: .13, cpus: []int{0}},
		simulatedJob{request: .05, cpus: []int{0, 1}})
	m.run(time.Minute)
	if lowest, _ := m.jobs[0].extremes(0); lowest < .65 {
		t.Errorf("the job got %.2f CPUs, but requested 0.65", lowest)
	}
}

func TestWindowsWithoutInformationLeaveTheWeights(t *testing.T) {
	for name, tasks := range map[string][2]NonRevocable{
		"the other task is starting":   {{CPUs: .6, Waited: 200 * time.Millisecond}, {Starting: true, Stalled: true}},
		"the class got almost nothing": {{CPUs: .002, Waited: 200 * time.Millisecond}, {Stalled: true}},
	} {
		controller := New(Config{})
		l := Sample{Window: 100 * time.Millisecond, Capacity: 2}
		for i, task := range tasks {
			task.ID = fmt.Sprint(i)
			task.Batch = true
			task.Request = .25 + .5*float64(i)
			l.NonRevocable = append(l.NonRevocable, task)
		}
		var weights map[string]float64
		for range 3 {
			l.At += l.Window
			weights = controller.Step(l).Batch.Weights.Tasks
		}
		if ratio := weights["1"] / weights["0"]; math.Abs(ratio-3) > .1 {
			t.Errorf("%s: the weights are 1 to %.2f, want 1 to 3", name, ratio)
		}
	}
}

func TestTaskThatComesAndGoesLeavesTheOthersWeights(t *testing.T) {
	var c corrections
	steady := NonRevocable{ID: "steady", Request: .5, CPUs: .9, Waited: time.Second}
	for range 100 {
		c = c.next([]NonRevocable{steady, {ID: "short", Request: .5, CPUs: .1, Waited: time.Second}}, 1, time.Second)
		c = c.next([]NonRevocable{steady}, 1, time.Second)
	}
	if got := c.weight(steady); got != steady.Request {
		t.Errorf("weight = %.3f, want the request of %v", got, steady.Request)
	}
}

// The machine has idle CPUs, and another job has a surplus, but both of these tasks are bound to the same CPU.
func TestPinnedTasksShareTheirCPU(t *testing.T) {
	for _, c := range []struct{ service, job, want float64 }{
		{service: .1, job: .5, want: .5},
		{service: .5, job: 1, want: 1. / 1.5},
	} {
		controller, used := New(Config{}), 0.
		var w Weights
		for i := range 600 {
			share := w.Class * w.Tasks["job"] / (w.Tasks["job"] + w.Tasks["other"] + 1e-9)
			got := share / (share + 4)
			used += got / 600
			waited := func(cpus float64) time.Duration { return time.Duration(cpus * 1e8) }
			w = controller.Step(Sample{
				At: time.Duration(i) * 1e8, Window: 1e8, Capacity: 4,
				NonRevocable: []NonRevocable{
					{ID: "web", Request: c.service, CPUs: 1 - got, Waited: waited(got)},
					{ID: "job", Batch: true, Request: c.job, CPUs: got, Waited: waited(1 - got)},
					{ID: "other", Batch: true, Request: .1, CPUs: 2},
				},
			}).Batch.Weights
		}
		if used < .95*c.want || used > 1.05*c.want {
			t.Errorf("%+v: the job got %.3f CPUs", c, used)
		}
	}
}

func TestShortTasksKeepTheClassPromotedOnlyOnASaturatedMachine(t *testing.T) {
	for services, want := range map[float64]bool{3.9: true, 1: false} {
		controller := New(Config{})
		var d Decision
		for i := range 100 {
			l := Sample{At: time.Duration(i) * 1e8, Window: 1e8, Capacity: 4, NonRevocable: []NonRevocable{{ID: "web", CPUs: services}}}
			if i < 5 || i%50 != 0 { // with a gap between two tasks
				task := NonRevocable{ID: fmt.Sprint(i), Batch: true, Request: 1, Starting: true, Stalled: i < 5}
				l.NonRevocable = append(l.NonRevocable, task)
			}
			if d = controller.Step(l); want && i > 5 && d.Batch.Weights.Class < 1 {
				t.Fatalf("window %d: weights = %+v, want a promotion", i, d.Batch.Weights)
			}
		}
		if got := d.Batch.Weights.Class > 0; got != want {
			t.Errorf("services use %v CPUs: promoted = %v", services, got)
		}
	}
}

func TestSleepingBatchTasksDoNotProlongAPromotion(t *testing.T) {
	controller := New(Config{})
	step := func(window int, services float64, stalled bool) Weights {
		return controller.Step(Sample{
			At: time.Duration(window) * 1e8, Window: 1e8, Capacity: 1,
			NonRevocable: []NonRevocable{{ID: "web", CPUs: services}, {ID: "job", Batch: true, Request: .9, Stalled: stalled}},
		}).Batch.Weights
	}
	for window := range 20 {
		if w := step(window, 1, true); window > 5 && w.Class == 0 {
			t.Fatalf("window %d: a stalled task is not promoted", window)
		}
	}
	if w := step(20, .3, false); w.Class != 0 {
		t.Errorf("weights = %+v, want the class to yield", w)
	}
}

// stepper feeds a controller windows of 100 ms on a machine with four CPUs and a busy service.
type stepper struct {
	*Controller
	at time.Duration
}

func (s *stepper) repeat(windows int, job NonRevocable, revocable ...Revocable) (d Decision) {
	job.ID, job.Batch = "job", true
	for range windows {
		s.at += 100 * time.Millisecond
		d = s.Step(Sample{
			At: s.at, Window: 100 * time.Millisecond, Capacity: 4, MemTotal: 1 << 30, Revocable: revocable,
			NonRevocable: []NonRevocable{{ID: "web", CPUs: 1, Request: 1}, job},
		})
	}
	return d
}

func TestBatchClassYieldsAgainIfItsTasksCannotUseMore(t *testing.T) {
	for name, job := range map[string]NonRevocable{
		"sleeping":               {Request: 2},
		"mostly sleeping":        {Request: 2, CPUs: .01, Waited: 20 * time.Millisecond},
		"one thread, never idle": {Request: 2, CPUs: 1},
	} {
		s := stepper{Controller: New(Config{})}
		if d := s.repeat(30, NonRevocable{Request: 2, Stalled: true}); d.Batch.Weights.Class == 0 {
			t.Fatalf("a stalled task is not promoted: %+v", d.Batch)
		}
		if d := s.repeat(90, job); d.Batch.Weights.Class != 0 {
			t.Errorf("%s: weights = %+v, want the class to yield", name, d.Batch.Weights)
		}
	}
}

// An exiting process is in no cgroup's list of threads, so only the wait that it finally reports reveals it.
func TestLongWaitCountsForTheWindowsThatItSpans(t *testing.T) {
	s := stepper{Controller: New(Config{})}
	s.repeat(20, NonRevocable{Request: 1})
	if d := s.repeat(1, NonRevocable{Request: 1, CPUs: .04, Waited: 2 * time.Second}); d.Batch.Weights.Class == 0 {
		t.Errorf("weights = %+v, want a promotion", d.Batch.Weights)
	}
}

func TestRevocableTasksGetOnlyWhatBatchTasksLeave(t *testing.T) {
	s := stepper{Controller: New(Config{})}
	revocable := Revocable{ID: "r", Request: 1, CPUs: 1.5}
	behindService := NonRevocable{Request: 1, CPUs: 1.5, Waited: time.Second / 7, Unrelated: time.Second / 7}
	if d := s.repeat(50, behindService, revocable); !math.IsInf(d.Targets[0].CPUs, 1) {
		t.Errorf("limit = %v although the job does not wait for the revocable task", d.Targets[0].CPUs)
	}

	d := s.repeat(300, NonRevocable{Request: 1, CPUs: 1.5, Waited: 150 * time.Millisecond}, revocable)
	if got := d.Targets[0]; got.CPUs != minTaskQuota || got.Frozen || got.Evict || d.Withhold || d.Level != Normal {
		t.Errorf("decision = %+v, want only the lowest quota", d)
	}
	if d := s.repeat(1, NonRevocable{Request: 1}, revocable); !math.IsInf(d.Targets[0].CPUs, 1) {
		t.Errorf("limit = %v although the job sleeps", d.Targets[0].CPUs)
	}
}

func TestFallbackSharesByRequests(t *testing.T) {
	for _, c := range []struct{ services, batch, want float64 }{
		{services: 3, batch: 1, want: 4. / 3},
		{services: 1, batch: 3, want: 12},
		{services: .05, batch: 1, want: 4},
		{services: 0, batch: 4, want: 16},
	} {
		demand := cpuDemand{serviceRequests: c.services, batchRequests: c.batch}
		if got := demand.fallbackWeight(4); math.Abs(got-c.want) > 1e-9 {
			t.Errorf("%+v: weight = %v", c, got)
		}
	}
}

func TestBatchClassWeightIsLimited(t *testing.T) {
	s := stepper{Controller: New(Config{})}
	d := s.repeat(100, NonRevocable{Request: 1, Stalled: true})
	if got := d.Batch.Weights.Class; got != maxBoost {
		t.Errorf("weight of a class that stays stalled = %v, want %v", got, maxBoost)
	}
}

func TestWaitsNextToIdleServicesDoNotCauseALaterPromotion(t *testing.T) {
	controller := New(Config{})
	job := NonRevocable{ID: "job", Batch: true, Request: 1, CPUs: .5, Waited: 50 * time.Millisecond}
	l := Sample{Window: 100 * time.Millisecond, Capacity: 4, NonRevocable: []NonRevocable{job}}
	for range 100 {
		l.At += l.Window
		controller.Step(l)
	}

	l.At += l.Window
	l.NonRevocable = append(l.NonRevocable, NonRevocable{ID: "web", Request: 1, CPUs: 1})
	if w := controller.Step(l).Batch.Weights; w.Class != 0 {
		t.Errorf("weights in the service's first busy window = %+v, want the class to yield", w)
	}
}

func TestOtherProcessesReduceTheEntitlementByLessThanOneCPU(t *testing.T) {
	demand := cpuDemand{scale: 1, batchRequests: 4}
	if got := 4 * demand.entitlement(&Sample{Capacity: 4, System: 4}); got < 3 || got >= 4 {
		t.Errorf("the class is entitled to %v of 4 CPUs, want at least 3 and less than 4", got)
	}
}
