package qos

import (
	"testing"
	"time"
)

func TestShortBurstsPromoteOnlyAClassThatCouldNotCatchUp(t *testing.T) {
	for name, c := range map[string]struct {
		job      simulatedJob
		service  float64 // its request
		promotes bool
	}{
		"the node has spare CPUs":     {simulatedJob{request: 1, cpus: []int{0, 1}}, .5, false},
		"all CPUs are requested":      {simulatedJob{request: 1, cpus: []int{0, 1}}, 1, true},
		"the job cannot use any more": {simulatedJob{request: .95, cpus: []int{0}}, .5, true},
	} {
		m := newBatchMachine(1, 2, c.job)
		m.request = c.service
		for range 5 {
			m.service = .01
			m.run(40 * time.Second)
			m.service = 1
			m.run(3 * time.Second)
		}
		if (m.promoted > 0) != c.promotes {
			t.Errorf("%s: the class stopped yielding for %v", name, m.promoted)
		}
		if lowest, _ := m.jobs[0].extremes(0); lowest < .95*c.job.request {
			t.Errorf("%s: the job got %.3f of %.3f CPUs", name, lowest, c.job.request)
		}
	}
}

func TestJobCatchesUpIfItsPromotionTakesEffectLate(t *testing.T) {
	m := newBatchMachine(1, 2, simulatedJob{request: 1, cpus: []int{0, 1}})
	m.run(time.Minute)
	m.service = 1
	m.stuck = true
	m.run(8 * time.Second)
	m.stuck = false
	m.run(time.Minute)
	if lowest, _ := m.jobs[0].extremes(0); lowest < .95 {
		t.Errorf("the job got %.3f of 1 CPU", lowest)
	}
}

func TestCreditEndsWhenTheSpareCPUsAreRequested(t *testing.T) {
	m := newBatchMachine(1, 2, simulatedJob{request: 1, cpus: []int{0, 1}})
	m.run(time.Minute)
	m.request = 1
	m.service = 1
	m.run(time.Second)
	if m.promoted == 0 {
		t.Error("the class keeps yielding to a new service that has requested the rest of the machine")
	}
}

func TestCreditEndsWhenATaskCannotCatchUp(t *testing.T) {
	l := &Sample{Window: time.Second, Capacity: 4}
	l.NonRevocable = []NonRevocable{{Batch: true, Request: 1, CPUs: 1}}
	a := burstAccount{credit: maxBurst, requests: 1}
	a.review(l, demandOf(l), l.NonRevocable)
	if a.credit != 0 {
		t.Errorf("credit = %v, although the task's only thread needs a whole CPU", a.credit)
	}
}

func TestSeveralServicesOnAFullNodeEarnNoCredit(t *testing.T) {
	l := &Sample{Window: time.Second, Capacity: 4}
	l.NonRevocable = []NonRevocable{{Batch: true, Request: 2, CPUs: 4}, {Request: 1}, {Request: 1}}
	var a burstAccount
	a.review(l, demandOf(l), l.NonRevocable[:1])
	a.deposit(time.Second, l.Window)
	if a.credit != 0 {
		t.Errorf("credit = %v, want 0", a.credit)
	}
}
