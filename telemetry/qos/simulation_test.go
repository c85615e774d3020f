package qos

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"
)

// plant simulates a machine on which revocable tasks compete with a non-revocable server for CPUs. Measurements are
// noisy, and the controller's decisions take effect one window late.
type plant struct {
	rand        *rand.Rand
	capacity    float64
	load        func(at time.Duration) float64 // CPUs that the server uses
	harm        float64                        // extra wait of the server per CPU of overload, in ms per 100 ms
	tasks       []Revocable
	wants       map[string]float64
	targets     map[string]Target // targets in effect now
	nextTargets map[string]Target // targets that take effect in the next window
	at          time.Duration
}

func (p *plant) window() Sample {
	p.at += 100 * time.Millisecond
	l := Sample{At: p.at, Window: 100 * time.Millisecond, Capacity: p.capacity, System: .05 + .05*p.rand.Float64(), MemTotal: 1 << 33}
	used := 0.
	var left []Revocable
	for _, r := range p.tasks {
		t, ok := p.targets[r.ID]
		if ok && t.Evict {
			continue
		}
		r.CPUs = p.wants[r.ID] * (.9 + .2*p.rand.Float64())
		if ok {
			r.CPUs = min(r.CPUs, t.CPUs)
			if t.Frozen {
				r.CPUs = 0
			}
		}
		used += r.CPUs
		left = append(left, r)
	}
	p.tasks = left
	firm := p.load(p.at) * (.85 + .3*p.rand.Float64())
	wait := .3 * p.rand.ExpFloat64() // background noise
	if over := firm + used + l.System - .75*p.capacity; over > 0 {
		wait += p.harm * over * (.5 + p.rand.ExpFloat64()/2)
	}
	if p.rand.Float64() < .02 {
		wait += 10 * p.rand.Float64() // a burst unrelated to revocable tasks
	}
	l.NonRevocable = []NonRevocable{{ID: "web", CPUs: firm, Waited: time.Duration(wait * float64(time.Millisecond))}}
	l.Revocable = append(l.Revocable, p.tasks...)
	return l
}

func (p *plant) apply(d Decision) {
	p.targets = p.nextTargets
	p.nextTargets = map[string]Target{}
	for _, t := range d.Targets {
		p.nextTargets[t.ID] = t
	}
}

// TestNoisyPlantSettles checks that, despite noise, the controller finds a quota that protects the server and stays
// near it without oscillating.
func TestNoisyPlantSettles(t *testing.T) {
	const run, settled = 30 * time.Minute, 5 * time.Minute
	for seed := range uint64(8) {
		for _, harm := range []float64{3, 6, 12} {
			t.Run(fmt.Sprintf("seed %d, harm %g", seed, harm), func(t *testing.T) {
				p := newPlant(seed, 4, 4, harm, func(time.Duration) float64 { return 1.2 })
				c := New(Config{})
				var bad, windows, turns, evicted int
				var used float64
				up, before := false, math.Inf(1)
				for p.at < run {
					l := p.window()
					d := c.Step(l)
					p.apply(d)
					for _, a := range d.Actions {
						if a.Kind == Evict {
							evicted++
						}
					}
					if p.at < settled {
						before = d.Quota
						continue
					}
					windows++
					used += l.revocableUse()
					if l.NonRevocable[0].Waited > 2*time.Millisecond {
						bad++
					}
					if d.Quota != before {
						if rises := d.Quota > before; rises != up {
							up, turns = rises, turns+1
						}
						before = d.Quota
					}
				}
				used /= float64(windows)
				if share := float64(bad) / float64(windows); share > .04 {
					t.Errorf("the server had QoS violations in %.1f%% of all windows, want at most 4%% (2%% are noise)",
						100*share)
				}
				// Each time the controller raises the quota too far, the quota changes direction twice. This should
				// happen less often over time.
				if turns > 12 {
					t.Errorf("the CPU quota changed direction %d times in 25 minutes, want at most 12", turns)
				}
				if used < .9 { // revocable tasks could use 4 × .75 − 1.2 − .1 = 1.7 CPUs without any harm
					t.Errorf("revocable tasks used %.2f of 1.7 available CPUs, want at least 0.9", used)
				}
				if evicted > 0 {
					t.Errorf("%d tasks were evicted although there was free capacity", evicted)
				}
				t.Logf("violations %.1f %%, %d direction changes, %.2f CPUs used",
					100*float64(bad)/float64(windows), turns, used)
			})
		}
	}
}

// TestSwingingLoadIsFollowed uses a server whose load rises and falls every few minutes. It checks that the server gets
// its CPUs within seconds, and that the controller remains stable.
func TestSwingingLoadIsFollowed(t *testing.T) {
	p := newPlant(1, 4, 4, 8, func(at time.Duration) float64 {
		return 1 + .8*math.Sin(2*math.Pi*at.Seconds()/300)
	})
	c := New(Config{})
	var bad, windows int
	for p.at < time.Hour {
		l := p.window()
		p.apply(c.Step(l))
		windows++
		if l.NonRevocable[0].Waited > 2*time.Millisecond {
			bad++
		}
	}
	if share := float64(bad) / float64(windows); share > .08 {
		t.Errorf("the server had QoS violations in %.1f%% of all windows, want at most 8%%", 100*share)
	}
}

// The same inputs must produce the same decisions, even when tasks come and go.
func TestControllerIsDeterministic(t *testing.T) {
	record := func() string {
		p := newPlant(5, 4, 8, 12, func(at time.Duration) float64 { return 1 + at.Seconds()/60 })
		c := New(Config{})
		out := ""
		for p.at < 3*time.Minute {
			d := c.Step(p.window())
			p.apply(d)
			out += fmt.Sprintln(d)
		}
		return out
	}
	if first, again := record(), record(); first != again {
		t.Error("two simulations with the same input gave different results")
	}
}

func newPlant(seed uint64, capacity float64, tasks int, harm float64, load func(time.Duration) float64) *plant {
	p := &plant{rand: rand.New(rand.NewPCG(seed, 1)), capacity: capacity, load: load, harm: harm, wants: map[string]float64{}}
	for i := range tasks {
		id := fmt.Sprintf("b%d", i)
		p.tasks = append(p.tasks, Revocable{ID: id, Order: uint64(i), Request: .4, Mem: 1 << 26})
		p.wants[id] = 1
	}
	return p
}

// TestRecoveryIsBounded checks that, after any history of QoS violations, all restrictions are lifted within a time
// that depends on the recovery delay.
func TestRecoveryIsBounded(t *testing.T) {
	for seed := range uint64(50) {
		p := newPlant(seed, 4, 6, 0, func(time.Duration) float64 { return .5 })
		c := New(Config{})
		step := func(waited time.Duration) {
			l := p.window()
			l.NonRevocable[0].Waited = waited
			p.apply(c.Step(l))
		}
		for p.at < 10*time.Minute {
			wait := []time.Duration{0, 10 * time.Millisecond}[p.rand.IntN(2)]
			for range 1 + p.rand.IntN(150) {
				step(wait)
			}
		}
		for range 5 { // wait until the earlier bad samples no longer count
			step(0)
		}
		gone := p.at
		within := ceilingPause*c.recoveryDelay + time.Duration(len(c.frozen)+20)*2500*time.Millisecond
		for c.level != Normal && p.at < gone+time.Hour {
			step(0)
		}
		if took := p.at - gone; took > within {
			t.Errorf("seed %d: recovery took %s, want at most %s", seed, took, within)
		}
	}
}

// Thawing the tasks should take as many steps as freezing them did.
func TestManyFrozenTasksAreThawedQuickly(t *testing.T) {
	p := newPlant(1, 4, 200, 0, func(time.Duration) float64 { return .5 })
	for i := range p.tasks {
		p.tasks[i].Request = .01
	}
	c := New(Config{})
	step := func(waited time.Duration) {
		l := p.window()
		l.NonRevocable[0].Waited = waited
		p.apply(c.Step(l))
	}
	for len(c.frozen) < len(p.tasks) && p.at < time.Minute {
		step(50 * time.Millisecond)
	}
	gone := p.at
	for len(c.frozen) > 0 && p.at < gone+time.Hour {
		step(0)
	}
	if took := p.at - gone; took > 30*time.Second {
		t.Errorf("the last of %d frozen tasks was thawed after %s, want at most 30s", len(p.tasks), took)
	}
}

func TestWaitsBehindOtherTasksCountOnlyIfSustained(t *testing.T) {
	p, c := newPlant(1, 4, 2, 0, func(time.Duration) float64 { return .5 }), New(Config{})
	step := func(waited time.Duration) Level {
		l := p.window()
		l.NonRevocable[0].Waited, l.NonRevocable[0].Unrelated = waited, waited*95/100
		d := c.Step(l)
		p.apply(d)
		return d.Level
	}
	for p.at < 10*time.Minute {
		var wait time.Duration
		if p.at%(3*time.Second) < time.Second {
			wait = 20 * time.Millisecond
		}
		if step(wait) != Normal {
			t.Fatalf("a burst restricted the revocable tasks at %v", p.at)
		}
	}
	for began := p.at; step(20*time.Millisecond) == Normal; {
		if p.at > began+3*time.Second {
			t.Fatal("a sustained wait did not restrict the revocable tasks")
		}
	}
}
