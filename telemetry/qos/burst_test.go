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
