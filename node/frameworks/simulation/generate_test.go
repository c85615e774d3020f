package simulation

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// A generator writes a random scenario. It does not depend on a running simulation, so a scenario is plain data that
// can be minimized and replayed.
type generator struct {
	*rand.Rand
	steps    []step
	services []string        // IDs of the services defined so far
	jobs     []string        // IDs of the jobs defined so far
	base     map[string]body // first definition of each service, from which its updates are derived
	rarely   int             // an optional field is set with a probability of 1/rarely
	modes    bool            // most apps are global, autoscaled or updated with canaries
}

// A move is a generator action that appends a few steps to the scenario.
type move struct {
	weight int
	do     func(*generator)
}

// template returns a move that appends the given scenario lines, which are separated by ";". If a placeholder occurs in
// several lines, it gets the same value in all of them.
func template(weight int, lines string) move {
	return move{weight, func(g *generator) { g.expand(lines) }}
}

var serviceMoves = []move{
	{6, (*generator).defineService},
	{2, (*generator).defineGroup},
	{5, (*generator).updateService},
	template(6, "scale $service $count"),
	template(4, "restart $service"),
	template(2, "restart $service; wait $short; rollback $service"),
	template(2, "wait 3s; slow $start; restart $service; wait $short; rollback $service"),
	template(2, "scale $service 0; wait $short"),
	template(1, "wait 3s; partition $service; wait 2m; expire $service; wait $short; heal $service"),
	template(1, "wait 3s; partition $service; restart $service; wait $long; heal $service"),
	template(2, "wait 3s; partition $service; crash $service $n; wait $long; "+
		"reboot $service; wait $short; heal $service"),
	template(1, "wait 3s; partition $service; crash $service $n; scale $service $count; wait $long; heal $service"),
	template(2, "rollback $service"),
	template(2, "cancel $service"),
	template(1, "revert / $n"),
	template(1, "delete $service"),
	template(2, "kill $service $n"),
	template(1, "kill-scale $service $n"),
	template(2, "wipe $service $n"),
	template(1, "attach $service $n $count"),
	template(1, "scale $service 2; wait 3s; scale $service 1; wait $short; attach $service 0 0"),
	template(1, "wait 3s; heal $service; scale $service 0; wait 3s; replace $service; scale $service 2; gone $service"),
	template(4, "wait 3s; move $service $n any; wait $short"),
	template(2, "wait 3s; move $service 0 $node; wait $short; elect"),
	template(2, "wait 3s; move $service 0 any; wait $short; partition $service; crash $service 0; wait $long; heal $service"),
	template(2, "wait 3s; move $service 0 any; wait 12s; revert-move $service; wait $short"),
	template(2, "restore $service $n; wait $short"),
	template(1, "confirm-move $service"),
	template(1, "cancel-move $service"),
	template(1, "revert-move $service"),
	template(1, "undelay $service"),
	template(3, "crash $service $n"),
	template(2, "sicken $service $n"),
	{1, (*generator).injectService},
}

var jobMoves = []move{
	{5, (*generator).defineJob},
	template(8, "start-job $job"),
	template(3, "start-job $job; wait 1s; partition $job; wait $long; heal $job"),
	{3, (*generator).startRound},
	template(1, "stop-job $job"),
	template(1, "delete-job $job"),
	template(2, "crash $job $n"),
	{1, (*generator).injectJob},
}

var faultMoves = []move{
	template(3, "slow $start"),
	template(3, "fail-next $phase"),
	template(1, "break $node"),
	template(1, "reject $node"),
	template(1, "unmount $node"),
	template(1, "lag $node $short"),
	template(2, "partition $node"),
	template(2, "partition $node; wait $long; heal $node"),
	template(1, "partition $node; wait 2m; expire $node; elect; wait $short; heal $node"),
	template(2, "heal $node"),
	template(1, "reboot $node"),
	template(1, "replace $node"),
	template(1, "replace $node; wait $short; gone $node"),
	template(1, "gone $node"),
	template(3, "drain $node"),
	template(1, "drain $node; wait $short; drain n0; drain n1"),
	template(1, "drain-gone $node"),
	template(1, "reactivate $node"),
	template(1, "maintenance $node $long"),
	template(1, "maintenance $node $short; wait $long; down $node"),
	template(1, "up"),
	template(1, "teardown $scheduler"),
	template(3, "elect"),
	template(2, "elect-at $scheduler after-store"),
	template(1, "elect-at $scheduler before-store"),
	template(2, "stall $scheduler $short"),
	template(2, "break-session $scheduler $calls"),
	template(2, "lose-call $scheduler $calls"),
	template(2, "clock $step"),
}

// generate returns the scenario for a seed. Each scenario uses only a random subset of the step kinds (swarm testing).
// With fewer kinds, a scenario is far more likely to trigger a bug that needs several steps of the same kind.
func generate(seed uint64) scenario {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), base: map[string]body{}}
	g.rarely = pick(g, 4, 12, 40)
	sc := scenario{seed: seed}
	if g.oneIn(3) {
		sc.settings = append(sc.settings, pick(g, "acl", "acl", "acl", "acl", "roles", "roles", "roles", "no-root"))
	}
	var moves []move
	focus := g.IntN(10)
	if focus < 8 {
		moves = append(moves, serviceMoves...)
		if g.modes = g.oneIn(3); g.modes {
			moves = append(moves, modeMoves...)
		}
		pick(g, (*generator).defineService, (*generator).defineService, (*generator).defineGroup)(g)
	}
	if focus > 6 {
		moves = append(moves, jobMoves...)
		for range 1 + g.IntN(3) {
			g.defineJob()
		}
	}
	g.addMoves(moves)
	sc.steps = g.steps
	return sc
}

// addMoves appends steps from a random subset of the given moves and of the faults.
func (g *generator) addMoves(moves []move) {
	moves = slices.DeleteFunc(moves, func(move) bool { return g.oneIn(3) })
	for _, m := range faultMoves {
		if g.oneIn(3) {
			moves = append(moves, m)
		}
	}
	moves = append(moves, template(1, "wait $long"))
	total := 0
	for _, m := range moves {
		total += m.weight
	}
	for range 3 + g.IntN(*length) {
		if !g.oneIn(6) {
			g.expand("wait $short")
		}
		n := g.IntN(total)
		moves[slices.IndexFunc(moves, func(m move) bool { n -= m.weight; return n < 0 })].do(g)
	}
}

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

func pick[T any](g *generator, from ...T) T { return from[g.IntN(len(from))] }

// pickID picks a random ID. It is biased toward the first ID, so that many requests affect the same service or job.
func (g *generator) pickID(ids []string) string {
	if len(ids) == 0 {
		return "none"
	}
	return pick(g, ids[0], pick(g, ids...))
}

func (g *generator) placeholder(name string) string {
	switch name {
	case "$service":
		return g.pickID(g.services)
	case "$job":
		return g.pickID(g.jobs)
	case "$node":
		if g.oneIn(3) {
			return pick(g, nodeNames...)
		}
		return g.pickID(slices.Concat(g.services, g.jobs))
	case "$scheduler":
		if len(g.services) == 0 || len(g.jobs) > 0 && g.oneIn(2) {
			return "jobs"
		}
		return "services"
	}
	return pick(g, placeholders[name]...)
}

var placeholders = map[string][]string{
	"$n":     {"0", "1", "2"},
	"$any":   nodeNames,
	"$index": {"0", "0", "1"},
	"$kind":  {"node", "service", "conflict", "missing", "move", "restore", "wipe", "deletion"},
	"$count": {"0", "1", "1", "2", "2", "3"},
	"$quota": {"32", "64", "128"},
	"$load":  {"0", "0.1", "0.5", "1", "3"},
	"$point": {"0", "1", "2", "3", "4", "5", "6", "7", "8", "9", "10", "11", "12", "13", "14", "16", "19", "23", "28"},
	"$calls": {"0", "0", "1", "2", "3", "5"},
	"$short": {"0s", "200ms", "500ms", "1s", "2s", "3s", "3s", "6s", "12s"},
	"$long":  {"15s", "30s", "30s", "70s", "2m"},
	"$start": {"0s", "5s", "20s", "90s"},
	"$phase": {"create", "staging", "starting", "running", "killing"},
	"$step":  {"-12h", "-1h", "-90s", "-2s", "45s", "10m", "12h", "8760h"},
}

func (g *generator) expand(lines string) {
	values := map[string]string{}
	for line := range strings.SplitSeq(lines, ";") {
		words := strings.Fields(line)
		for i, word := range words {
			if word[0] == '$' {
				if values[word] == "" {
					values[word] = g.placeholder(word)
				}
				words[i] = values[word]
			}
		}
		g.steps = append(g.steps, step{op: words[0], args: words[1:]})
	}
}

// add appends a scenario step that has a JSON body.
func (g *generator) add(line string, value any) {
	g.expand(line)
	g.steps[len(g.steps)-1].body = string(must(json.Marshal(value)))
}

func (g *generator) defineService() {
	id := pick(g, "/db", "/web", "/shop/api")
	g.add(pick(g, "run", "run", "run", "try", "run-undo $short"), g.service(id))
}

// defineGroup deploys two or three services together, with dependencies among them.
func (g *generator) defineGroup() {
	ids := []string{"/db", "/shop/api", "/shop/ui"}[g.IntN(2):]
	var apps []body
	for i, id := range ids {
		b := g.service(id)
		if i > 0 && b["containers"] == nil && !g.oneIn(3) {
			b["dependencies"] = raw(`[%q]`, ids[i-1])
		}
		apps = append(apps, b)
	}
	if g.oneIn(2) {
		g.add(pick(g, "run", "run-undo $short"), apps)
		return
	}
	group := object{"apps": apps}
	if g.oneIn(2) {
		group["dependencies"] = []string{pick(g, "/db", "/db", "/web", "/shop/api")}
	}
	if g.oneIn(4) {
		group["enforceRole"] = true
	}
	g.add("group /shop", group)
}

// updateService appends a step that changes one or two fields of a service.
func (g *generator) updateService() {
	b := body{}
	if !g.oneIn(3) {
		b["cmd"] = raw(`"serve %d"`, g.IntN(3))
	}
	if len(b) == 0 || g.oneIn(2) {
		b.merge(pick(g, pick(g, pick(g, appOptions, updateOptions)...)...))
	}
	if g.modes && g.oneIn(4) {
		b.merge(pick(g, pick(g, appModes...), `"mode":"replicated"`))
	}
	g.add("update $service", b)
}

func (g *generator) defineJob() {
	id := fmt.Sprint("job", min(len(g.jobs), g.IntN(12), 3))
	g.add("job", g.job(id))
	if !slices.Contains(g.jobs, id) {
		g.jobs = append(g.jobs, id)
	}
}

// startRound appends steps that start each of the first two jobs twice, and randomly omits some of these steps. It uses
// the first two jobs because the other jobs usually depend on them.
func (g *generator) startRound() {
	for range 2 {
		for _, id := range g.jobs[:min(len(g.jobs), 2)] {
			if !g.oneIn(4) {
				g.expand("start-job " + id)
			}
		}
		g.expand(pick(g, "wait $short", "wait $long"))
	}
}

func (g *generator) injectService() {
	b := body{"id": raw(`"/old"`)}
	b.merge(pick(g, storedServices...))
	g.add("stored-service", b)
	if !slices.Contains(g.services, "/old") {
		g.services = append(g.services, "/old")
	}
}

func (g *generator) injectJob() {
	b := body{"id": raw(`"old"`)}
	b.merge(pick(g, storedJobs...))
	g.add("stored-job", b)
	g.expand("start-job old")
}
