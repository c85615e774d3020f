package bpf

import (
	"runtime"
	"testing"

	"muster/isolate/isolatetest"
)

// Three neighbors take turns in three parts: busy on the victim's CPU, waking often on it, and busy on another CPU.
func TestWaitsAreBlamedOnTheBusyNeighbor_Long(t *testing.T) {
	isolatetest.SkipUnless(t, runtime.NumCPU() >= 2, "two CPUs")
	s, victim := openOrSkip(t), newTestCgroup(t, "victim")
	add(t, s, victim.Container)
	var neighbors []*testCgroup
	for _, name := range []string{"first", "second", "third"} {
		n := newTestCgroup(t, name)
		add(t, s, n.Container)
		neighbors = append(neighbors, n)
	}
	const trials = 20
	right := 0
	for i := range trials {
		busy, waking, elsewhere := neighbors[i%3], neighbors[(i+1)%3], neighbors[(i+2)%3]
		all := []*process{
			busy.start("spin 150").pin(), waking.start("wake 100").pin(), elsewhere.start("spin 150").pinTo(1),
			victim.start("spin 100").pin(),
		}
		for _, p := range all {
			p.begin()
		}
		for _, p := range all {
			p.line()
			p.done()
		}
		causes, err := s.TakeWaitCauses(victim.ID)
		if err != nil {
			t.Fatal(err)
		}
		if causes[busy.ID] > causes[waking.ID]+causes[elsewhere.ID] && causes[victim.ID] == 0 {
			right++
		}
		t.Logf("%s is busy: %v", busy.ID, causes)
	}
	if right < trials-1 {
		t.Errorf("the busy neighbor was the main cause in %d of %d trials", right, trials)
	}
}
