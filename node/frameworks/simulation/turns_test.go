package simulation

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"muster/offers/resource"
	"muster/offers/tenant"
)

// newSweepingWorld returns four nodes with four CPUs, on which a sweep of tenantGroup uses all that a limit allows.
func newSweepingWorld(seed uint64, limit string) *world {
	w := newSharedWorld(seed, 4, 4)
	if strings.Contains(limit, "quota") {
		w.scenario.settings = append(w.scenario.settings, "tenant")
		w.quota = tenant.Quota{"cpus": 6}
	}
	if strings.Contains(limit, "share") {
		w.startSweep("lab.sweep", 1000, 1, itemTime, "")
	}
	w.startSweep("shop.sweep", 1000, 1, itemTime, "")
	w.advance(2 * itemTime)
	return w
}

func TestRunTakesTurnsWithItsGroupsSweep(t *testing.T) {
	runs := map[string]struct {
		count  int
		cpus   float64
		fields string
	}{
		"one item's size": {1, 1, ""},
		"a whole node":    {1, 4, ""},
		"higher priority": {1, 4, `,"priority":1`},
		"together":        {3, 2, `,"startTogether":true`},
		"own role":        {1, 4, `,"role":"shop"`},
	}
	for _, limit := range []string{"cluster", "share", "quota", "share and quota"} {
		for name, r := range runs {
			t.Run(limit+"/"+name, func(t *testing.T) {
				var longest time.Duration
				for seed := range uint64(2) {
					w := newSweepingWorld(seed, limit)
					began := w.now
					w.startSweep("shop.report", r.count, r.cpus, itemTime, r.fields)

					// One item frees the group's share or quota, and another the nodes.
					w.awaitRunning(t, "shop.report", r.count, 2*itemTime+startLatency)
					longest = max(longest, w.now.Sub(began))
				}
				t.Log("longest wait:", longest)
			})
		}
	}
}

func TestRunThatCannotStartDelaysNoOther(t *testing.T) {
	for limit, want := range map[string]float64{"cluster": 16, "quota": 6} {
		w := newSweepingWorld(1, limit)
		w.startSweep("shop.huge", 1, 5, itemTime, "")
		w.advance(2 * itemTime)
		if got := w.averageCPUs(itemTime)["shop"]; got < 0.9*want {
			t.Errorf("%s: the sweep uses %.1f of %v CPUs", limit, got, want)
		}

		w.startSweep("shop.report", 1, 4, itemTime, "")
		w.awaitRunning(t, "shop.report", 1, 2*itemTime)
	}
}

func TestQuotaIsNotKeptFreeBehindAnEndlessTask(t *testing.T) {
	w := newSweepingWorld(1, "quota")
	w.startSweep("shop.endless", 1, 3, 1000*time.Hour, "")
	w.awaitRunning(t, "shop.endless", 1, 2*itemTime)
	w.startSweep("shop.report", 1, 4, itemTime, "")
	w.advance(2 * itemTime)

	if got := w.averageCPUs(itemTime)["shop"]; got < 5.5 {
		t.Errorf("the group uses %.1f of 6 CPUs", got)
	}
}

// averageCPUs lets a period pass, and returns the CPUs that each group's jobs have used in it.
func (w *world) averageCPUs(period time.Duration) map[string]float64 {
	average := map[string]float64{}
	for range period / time.Second {
		w.advance(time.Second)
		cpus, _ := w.runningByGroup()
		for group, used := range cpus {
			average[group] += used / period.Seconds()
		}
	}
	return average
}

func TestOwnRoleCompetesAsItsGroup(t *testing.T) {
	for name, c := range map[string]struct {
		etl, lab  []string // the roles of each group's sweeps
		guarantee string   // of the role lab
		want      float64  // the share of etl
	}{
		"heavier group": {etl: []string{"etl"}, lab: []string{"*"}, want: 2.0 / 3},
		"both roles":    {etl: []string{"*"}, lab: []string{"*", "lab"}, want: 2.0 / 3},
		"both groups":   {etl: []string{"etl"}, lab: []string{"lab"}, want: 2.0 / 3},
		"role's quota":  {etl: []string{"*"}, lab: []string{"lab"}, guarantee: "cpus:18", want: 0.25},
	} {
		t.Run(name, func(t *testing.T) {
			w := newSharedWorld(1, 6, 4)
			w.setWeight("/etl", 2)
			start := func(group string, roles []string) {
				for i, role := range roles {
					w.startSweep(fmt.Sprint(group, ".j", i), 1000, 1, itemTime, fmt.Sprintf(`,"role":%q`, role))
				}
			}
			start("lab", c.lab)
			start("etl", c.etl)
			w.advance(itemTime)
			if c.guarantee != "" {
				w.master.Allocator.SetQuota(w.now, "lab", must(resource.Parse(c.guarantee)).Quantities(), resource.Limits{})
			}
			w.advance(itemTime)

			cpus := w.averageCPUs(5 * itemTime)
			got := cpus["etl"] / (cpus["etl"] + cpus["lab"])
			t.Logf("etl has a share of %.2f", got)
			if math.Abs(got-c.want) > 0.04 {
				t.Errorf("want %.2f", c.want)
			}
			if err := w.master.Allocator.Verify(); err != nil {
				t.Error(err)
			}
		})
	}
}
