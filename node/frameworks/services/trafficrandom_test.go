package services

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"muster/node/frameworks/instance"
)

var (
	seededUpdates = flag.Int("updates", 1000, "the number of seeded updates with equal error rates")
	longestOutage = flag.Int("outage", 90, "the length of their longest outage, in seconds")
)

// updateShapes includes the defaults of Compose, which stops one instance at a time first.
var updateShapes = []struct{ name, fields string }{
	{"one instance, stop first", oneReplaced},
	{"three instances, stop first", oneAtATime},
	{"one instance, start first", `"instances":1`},
	{"three instances, start first", `"instances":3`},
	{"canary", withCanary},
	{"waves", inWaves},
}

var seededRoutes = []string{"shop.test", "shop.test/api"}

// period is a range of seconds, counted from the start of the update.
type period struct{ from, length int }

func (p period) contains(second int) bool { return second >= p.from && second < p.from+p.length }

// seededTraffic generates the requests of one update, and delivers their reports.
type seededTraffic struct {
	*trafficWorld
	random *rand.Rand

	rate      int        // requests per second
	baseRates [2]float64 // of errors, by route
	badRate   float64    // the additional errors of the new version
	warmUp    time.Duration

	stopsBadly  bool // stopping instances fail their last requests
	outage      period
	outageRates [2]float64 // by route
	noise       period     // in which client 0 sends additional requests that fail
	noiseRate   int

	delays []int // of each ingress node's reports, in seconds
	local  bool  // each ingress node prefers one instance
	sticky bool
	pinned map[int]*Instance // by client

	reports map[int][]TaskTraffic // by the second of their arrival
}

func newSeededTraffic(t *testing.T, seed int, fields string, sticky bool) *seededTraffic {
	routes := fmt.Sprintf(`,"portDefinitions":[{"name":"http"}],`+
		`"expose":[{"host":"shop.test","sticky":%t},{"host":"shop.test","path":"/api","sticky":%[1]t}]`, sticky)
	random := rand.New(rand.NewPCG(uint64(seed), 1))
	w := &trafficWorld{trialWorld: newTrialWorld(t, fields+routes)}
	w.startTime = time.Duration(1+random.IntN(3)) * time.Second

	s := &seededTraffic{trafficWorld: w, random: random, sticky: sticky}
	s.pinned = map[int]*Instance{}
	s.reports = map[int][]TaskTraffic{}
	s.warmUp = time.Duration(random.IntN(3)) * time.Second
	for range 1 + random.IntN(3) {
		s.delays = append(s.delays, random.IntN(4))
	}
	return s
}

// addDisturbances adds errors that do not depend on the version.
func (s *seededTraffic) addDisturbances() {
	r := s.random
	s.rate = []int{2, 5, 10, 20, 100}[r.IntN(5)]
	s.local = r.IntN(4) == 0
	s.stopsBadly = r.IntN(4) == 0
	for route := range s.baseRates {
		s.baseRates[route] = []float64{0, 0, 0.01, 0.05, 0.3}[r.IntN(5)]
		s.outageRates[route] = []float64{1, 1, 0.2 + 0.6*r.Float64()}[r.IntN(3)]
	}
	if r.IntN(2) == 0 {
		s.outage = period{r.IntN(70) - 30, 3 + r.IntN(*longestOutage-2)}
	}
	if r.IntN(5) == 0 {
		s.noise = []period{{-60, 1000}, {r.IntN(40), 1 + r.IntN(30)}}[r.IntN(2)]
		s.noiseRate = 1 + r.IntN(10)
	}
}

func (s *seededTraffic) pick(serving []*Instance, client, node int) *Instance {
	if s.sticky && slices.Contains(serving, s.pinned[client]) {
		return s.pinned[client]
	}
	i := serving[s.random.IntN(len(serving))]
	if s.local && len(s.delays) > 1 {
		i = serving[node%len(serving)]
	}
	s.pinned[client] = i
	return i
}

func (s *seededTraffic) fails(second int, i *Instance, route int) bool {
	if s.now.Sub(i.Started) < s.warmUp || (i.Phase() == instance.Stopping && s.stopsBadly) {
		return true
	}
	if s.outage.contains(second) && s.random.Float64() < s.outageRates[route] {
		return true
	}
	if s.badRate > 0 && s.commandOf(i) == "v2" && s.random.Float64() < s.badRate {
		return true
	}
	return s.random.Float64() < s.baseRates[route]
}

func (s *seededTraffic) serveSecond(second int) {
	serving := s.step()
	requests := s.rate/2 + s.random.IntN(s.rate+1)
	noise := 0
	if s.noise.contains(second) {
		noise = s.noiseRate
	}

	for n := 0; n < requests+noise && len(serving) > 0; n++ {
		var client, route int
		node := s.random.IntN(len(s.delays))
		if n < requests {
			client = s.random.IntN(20 + max(second, 0)) // new clients keep arriving
			route = compareBool(s.badRate == 0 && client%3 == 0, false)
		}
		i := s.pick(serving, client, node)

		arrival := second + s.delays[node]
		report := s.reports[arrival]
		at := slices.IndexFunc(report, func(c TaskTraffic) bool {
			return c.Task == i.Task && c.Route == seededRoutes[route]
		})
		if at < 0 {
			at = len(report)
			report = append(report, TaskTraffic{Service: "/web", Task: i.Task, Route: seededRoutes[route]})
			s.reports[arrival] = report
		}
		report[at].Requests++
		if n >= requests || s.fails(second, i, route) {
			report[at].ServerErrors++
		}
	}

	s.s.RecordTraffic(s.now, s.reports[second])
	delete(s.reports, second)
}

// update returns the verdict, and the number of seconds that it took.
func (s *seededTraffic) update() (v *Verdict, seconds int) {
	for second := -60; second < 0; second++ {
		s.serveSecond(second)
	}
	s.playLines(trialUpdate)
	for ; s.verdict().Pending(); seconds++ {
		if seconds > 300 {
			s.t.Fatal("the update has no verdict after five minutes")
		}
		s.serveSecond(seconds)
	}
	return s.verdict(), seconds
}

func TestEqualErrorRatesRarelyFailAnUpdate_Long(t *testing.T) {
	total := 0
	for seed := range *seededUpdates {
		shape := updateShapes[seed%len(updateShapes)]
		s := newSeededTraffic(t, seed, shape.fields, seed%5 == 0)
		s.addDisturbances()
		if v, _ := s.update(); v.Failed() {
			t.Logf("seed %d, %s, outage %v, noise %v: %s", seed, shape.name, s.outage, s.noise, v.Cause)
			total++
		}
	}

	t.Logf("%d of %d updates were rejected", total, *seededUpdates)
	if total*1000 > *seededUpdates {
		t.Error("more than one update in 1,000 was rejected")
	}
}

func TestFifthOfRequestsFailsAnUpdate_Long(t *testing.T) {
	updates := *seededUpdates / 50
	for _, shape := range updateShapes {
		for _, rate := range []int{5, 20} {
			var durations []int
			for seed := range updates {
				s := newSeededTraffic(t, seed, shape.fields, false)
				s.rate = rate
				s.badRate = 0.2
				s.baseRates[0] = 0.01 * float64(seed%2)
				if v, seconds := s.update(); v.Failed() {
					durations = append(durations, seconds)
				}
			}

			if len(durations)*10 < updates*9 {
				t.Errorf("%s, %d requests/s: only %d of %d were rejected", shape.name, rate, len(durations), updates)
				continue
			}
			slices.Sort(durations)
			t.Logf("%s, %d requests/s: %d of %d rejected, after a median of %d s",
				shape.name, rate, len(durations), updates, durations[len(durations)/2])
		}
	}
}
