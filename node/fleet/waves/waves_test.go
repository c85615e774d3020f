package waves

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"muster/node/frameworks/definition"
)

const tick = 5 * time.Second

// world runs a rollout on simulated nodes. A trial takes two ticks, and is lost if the uplink is down at its end.
type world struct {
	*testing.T
	spec    Spec
	control Control
	nodes   []Node // named by their indexes; voters come first
	now     time.Time
	last    Rollout

	isDown func(i int) bool
	result func(i int) State
	trials map[int]int // remaining ticks
	starts map[int]int
	slow   map[int]bool // they stay Preparing
	sizes  []int        // of the batches
}

func newWorld(t *testing.T, voters, workers int, p Policy) *world {
	w := &world{
		T: t, spec: Spec{ID: "1", Timeout: 45 * time.Second}, control: Control{Policy: p},
		now: time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC), trials: map[int]int{}, starts: map[int]int{},
		isDown: func(int) bool { return false }, result: func(int) State { return Done },
	}
	for i, role := range slices.Concat([]Role{Leader}, slices.Repeat([]Role{Voter}, voters-1), make([]Role, workers)) {
		name := strconv.Itoa(i)
		w.nodes = append(w.nodes, Node{Peer: name, Name: name, Role: role, State: Pending, InSync: true})
	}
	return w
}

func (w *world) step() {
	w.now = w.now.Add(tick)
	for i := range w.nodes {
		n := &w.nodes[i]
		left, onTrial := w.trials[i]
		if n.Online = !w.isDown(i) && left <= 0; !onTrial {
			continue
		}
		if w.trials[i]--; n.Online {
			if n.State = w.result(i); left < 0 && n.State == Done {
				n.State = Lost
			}
			delete(w.trials, i)
		}
	}
	d := Decide(w.spec, w.control, w.nodes, w.now)
	w.control, w.nodes, w.last = d.Control, d.Nodes, d.Rollout
	size := 0
	for i, n := range w.nodes {
		switch _, onTrial := w.trials[i]; {
		case !n.Online || onTrial || w.slow[i]:
		case n.State == Preparing:
			w.nodes[i].State = Prepared
		case d.Apply[n.Peer]:
			w.checkRestart(i)
			w.trials[i], w.starts[i], size = 1, w.starts[i]+1, size+1
		case n.State == Changing:
			w.nodes[i].State = Pending
		}
	}
	if size > 0 {
		w.sizes = append(w.sizes, size)
	}
}

func (w *world) checkRestart(target int) {
	var voters, remaining, failed int
	for i, n := range w.nodes {
		if n.State == Failed {
			failed++
		}
		if n.Role >= Voter {
			if voters++; i != target && n.Online && n.InSync && w.trials[i] <= 0 {
				remaining++
			}
		}
	}
	if w.nodes[target].Role >= Voter && remaining < min(voters/2+1, voters-1) || failed > w.control.Policy.MaxFailures {
		w.Fatalf("node %d restarts with %d of %d voters left and %d failures", target, remaining, voters, failed)
	}
}

// failOver elects another voter, which knows only the stored state.
func (w *world) failOver(next int) {
	w.nodes[slices.IndexFunc(w.nodes, func(n Node) bool { return n.Role == Leader })].Role = Voter
	w.nodes[next].Role = Leader
	stored, err := json.Marshal(w.control)
	w.control = Control{}
	if err := cmp.Or(err, json.Unmarshal(stored, &w.control)); err != nil {
		w.Fatal(err)
	}
}

// expect runs for 15 minutes, and checks the status and how many nodes have ever restarted.
func (w *world) expect(status Status, touched int) {
	w.Helper()
	for range 15 * time.Minute / tick {
		w.step()
	}
	if w.last.State != status || len(w.starts) != touched {
		w.Fatalf("got %q after %d nodes in the batches %v, want %q after %d", w.last.State, len(w.starts), w.sizes, status, touched)
	}
}

func TestBatchesDoubleAndPassOverOfflineNodes(t *testing.T) {
	w := newWorld(t, 3, 22, Policy{WaveSize: 6})
	w.nodes[3].Role, w.isDown = Standby, func(i int) bool { return i == 4 }
	if w.expect(AwaitingOffline, 24); !slices.Equal(w.sizes, []int{1, 2, 4, 6, 6, 1, 1, 1, 1, 1}) {
		t.Errorf("got the batches %v", w.sizes)
	}
}

func TestSimulatedFaultsNeverBreakQuorumOrBudget(t *testing.T) {
	for seed := range uint64(150) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			voters := 1 + random.IntN(5)
			w := newWorld(t, voters, random.IntN(8), Policy{MaxFailures: random.IntN(3)})
			down := map[int]bool{}
			w.spec.Prepares, w.isDown = seed%2 == 0, func(i int) bool { return down[i] }
			w.result = func(int) State { return []State{Done, Done, Done, Lost, Failed}[random.IntN(5)] }
			for step := 0; w.last.State != Complete; step++ {
				i := random.IntN(len(w.nodes))
				down[i], w.nodes[i].InSync = random.IntN(4) == 0, random.IntN(6) > 0
				if slices.Contains(w.last.Names(Failed), w.nodes[i].Name) && w.nodes[i].State != Changing { // an admin acts
					w.nodes[i].State = []State{Pending, Skipped}[random.IntN(2)]
				}
				if w.control.Stop != "" {
					w.control.Stop, w.control.Suspicion = "", Suspicion{}
				}
				if step%7 == 0 {
					w.failOver(random.IntN(voters))
				}
				if w.step(); step > 5000 {
					t.Fatalf("no end: %+v\n%+v", w.last, w.control)
				}
			}
			if len(w.last.Names(Done, Skipped)) < len(w.nodes)-w.control.Policy.MaxFailures {
				t.Fatalf("complete too early: %+v", w.last)
			}
		})
	}
}

func TestSimulatedOfflineAndFlappingNodesStopNothing(t *testing.T) {
	retries := 0
	for seed := range uint64(30) {
		random := rand.New(rand.NewPCG(seed, 0))
		w := newWorld(t, 3, 60, Policy{})
		order, down := random.Perm(60), map[int]bool{}
		w.spec.Prepares, w.isDown = seed%2 == 0, func(i int) bool { return down[i-3] }
		for step := 0; len(w.last.Names(Done)) < 57; step++ {
			for k, i := range order[:12] { // a flapping uplink changes about every 40 seconds
				down[i] = k < 6 || down[i] != (random.IntN(8) == 0)
			}
			if step%10 == 0 {
				w.failOver(random.IntN(3))
			}
			if w.step(); w.last.State == Stopped || step > 1000 {
				t.Fatalf("seed %d, step %d: %s: %+v", seed, step, w.last.State, w.control)
			}
		}
		if w.last.State != AwaitingOffline || len(w.last.Names(Offline)) != 6 {
			t.Fatalf("seed %d: %+v", seed, w.last)
		}
		for _, count := range w.starts {
			retries += count - 1
		}
	}
	if retries == 0 {
		t.Error("no uplink dropped during a trial")
	}
}

func TestBadChangeStopsEarly(t *testing.T) {
	for name, c := range map[string]struct {
		result                State // Offline if the node never returns
		good, budget, touched int
		mustReturn            bool
	}{
		"fails":                     {result: Failed, touched: 1},
		"fails beyond the budget":   {result: Failed, budget: 2, touched: 3},
		"cuts nodes off":            {result: Lost, touched: 1},
		"cuts off only later nodes": {result: Lost, good: 3, touched: 3 + 4 + 2},
		"loses nodes":               {result: Offline, touched: 3},
		"loses only later nodes":    {result: Offline, good: 3, touched: 3 + 4 + 2},
		"reboot":                    {result: Offline, mustReturn: true, budget: 1, touched: 2},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1, 40, Policy{MaxFailures: c.budget})
			w.spec.MustReturn = c.mustReturn
			w.isDown = func(i int) bool { return c.result == Offline && i > c.good && w.starts[i] > 0 }
			w.result = func(i int) State {
				if i > c.good {
					return c.result
				}
				return Done
			}
			for range 5 * time.Minute / tick {
				w.step()
			}
			w.expect(Stopped, c.touched)
			batches := len(w.sizes)
			w.isDown, w.result = func(int) bool { return false }, func(int) State { return Done }
			if w.expect(Stopped, c.touched); len(w.sizes) != batches {
				t.Error("a node restarted after the stop")
			}
		})
	}
}

func TestWavesWaitForWindowPromotionAndPause(t *testing.T) {
	pilot := map[string]string{"ring": "pilot"}
	w := newWorld(t, 1, 19, Policy{
		Waves: []definition.Wave{{Labels: pilot, Percent: 100, Manual: true}, {Percent: 25}},
		Pause: 1200, Window: &definition.Window{Start: "12:20", End: "18:00"},
	})
	w.nodes[18].Labels, w.nodes[19].Labels = pilot, pilot
	promote := func(wanted bool) {
		t.Helper()
		var err error
		if w.control, err = NextWave(w.spec, w.control, w.nodes, w.now, false); (err == nil) != wanted {
			t.Fatalf("got the error %v", err)
		}
	}
	w.expect(AwaitingWindow, 0)
	promote(false)
	w.isDown = func(i int) bool { return i >= 18 }
	w.expect(AwaitingPromotion, 0)
	promote(false)
	w.isDown = func(i int) bool { return i == 18 }
	w.expect(AwaitingPromotion, 1)
	promote(true)
	w.expect(BetweenWaves, 5)
	w.control.Halt = Paused
	w.expect(Paused, 5)
	w.control.Halt = ""
	w.expect(AwaitingOffline, 19)
	w.isDown = func(int) bool { return false }
	w.expect(Complete, 20)
}

func TestLongOutageOfOnlyNodeNeedsNoAdmin(t *testing.T) {
	w := newWorld(t, 1, 1, Policy{})
	w.nodes[0].State, w.isDown = Excluded, func(i int) bool { return w.starts[i] > 0 }
	w.expect(AwaitingOffline, 1)
	w.isDown = func(int) bool { return false }
	w.expect(Complete, 1)
}

func TestSlowPreparationHoldsNoOtherNode(t *testing.T) {
	w := newWorld(t, 1, 9, Policy{})
	w.spec.Prepares, w.slow = true, map[int]bool{1: true, 3: true}
	w.expect(Running, 8)
	w.slow, w.sizes = nil, nil
	if w.expect(Complete, 10); !slices.Equal(w.sizes, []int{1, 1}) {
		t.Errorf("got the batches %v", w.sizes)
	}
}

func TestOverdueNodeIsPolledSlowly(t *testing.T) {
	w := newWorld(t, 1, 1, Policy{})
	w.step()
	later := w.now.Add(time.Hour)
	if d := Decide(w.spec, w.control, w.nodes, later); d.Poll || d.Wake.Sub(later) != overduePoll {
		t.Errorf("got %+v", d)
	}
}

func TestLeftoverFailureUsesBudgetOnlyIfItRecurs(t *testing.T) {
	w := newWorld(t, 1, 3, Policy{})
	w.nodes[1].State = Failed
	w.control.Supersede(Rollout{Nodes: []NodeStatus{{Peer: "1", State: Failed}}}, Policy{})
	w.spec.Prepares, w.slow = true, map[int]bool{2: true}
	if w.step(); w.last.State != Running {
		t.Fatalf("got %q, want the earlier failure to stop nothing", w.last.State)
	}
	w.nodes[1].State = Pending // an admin retries it
	w.step()
	w.nodes[1].State = Failed
	if w.step(); w.last.State != Stopped {
		t.Errorf("got %q, want the new failure to stop the rollout", w.last.State)
	}
}

func TestWorkerThatAnotherRolloutRestartsIsAwaited(t *testing.T) {
	for busy, want := range map[bool]Status{true: Running, false: AwaitingOffline} {
		d := Decide(Spec{ID: "1"}, Control{}, []Node{{State: Pending, Busy: busy}}, time.Unix(1, 0))
		if d.Rollout.State != want {
			t.Errorf("busy=%v: got %s, want %s", busy, d.Rollout.State, want)
		}
	}
}

func TestLeaderStaysLastWhileAnotherRolloutRestartsAWorker(t *testing.T) {
	for _, online := range []bool{true, false} {
		nodes := []Node{{Role: Leader, State: Pending, Online: true}, {State: Pending, Busy: true, Online: online}}
		nodes[0].Peer, nodes[1].Peer = "leader", "worker"
		d := Decide(Spec{ID: "1"}, Control{}, nodes, time.Unix(1, 0))
		if d.Nodes[0].State != Pending || !d.Poll {
			t.Errorf("online=%v: the leader is %s, and poll=%v; want it to wait", online, d.Nodes[0].State, d.Poll)
		}
	}
}

func TestPolicyRejectsEmptySelections(t *testing.T) {
	for _, text := range []string{
		`{"waves": [{"labels": null, "manual": true}]}`, `{"waves": [{"labels": {}, "percent": 10}]}`,
		`{"window": {"start": "02:00", "end": "03:00", "days": null}}`, `{"waves": [{"label": {"a": "b"}}]}`,
	} {
		var p Policy
		if json.Unmarshal([]byte(text), &p) == nil && p.Validate() == nil {
			t.Errorf("%s was accepted", text)
		}
	}
}
