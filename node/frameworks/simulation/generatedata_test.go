package simulation

import (
	"math/rand/v2"
	"slices"
)

var dataMoves = []move{
	{3, (*generator).defineDatabase},
	template(4, "snapshot"),
	template(6, "recover $calls; wait $long"),
	template(3, "recover $calls"),
	template(2, "partition $node; recover $calls; wait $long; heal $node"),
	template(2, "reboot n0; reboot n1; reboot n2; recover $calls"),
	template(4, "move $service $index any; wait $short; snapshot; wait 12s"),
	template(3, "move $service $index any; wait 12s; confirm-move $service"),
	template(2, "move $service $index any; wait 1s; backup $service $index; wait $short; confirm-move $service"),
	template(2, "move $service $index any; wait 12s; snapshot; revert-move $service; wait $short"),
	template(3, "backup $service $index; wait 12s; restore $service $index; wait $short"),
	template(2, "restore $service $index; wait $short; snapshot"),
	template(2, "wait 70s; replace $service; gone $service; wait 2m"),
	template(1, "wait 70s; wipe $service $n; wait 2m"),
	template(1, "wipe $service $n; wait 0s; snapshot"),
	template(1, "delete $service; wait 0s; snapshot; rollback $service"),
	template(1, "delete $service"),
	template(1, "confirm-move $service"),
	template(1, "cancel-move $service"),
	template(1, "revert-move $service"),
	template(4, "scale $service $count"),
	template(2, "restart $service"),
	template(2, "crash $service $n"),
	template(1, "attach $service $n $index"),
	template(1, "scale $service 2; wait 3s; scale $service 1; wait $short; snapshot; attach $service 0 0"),
	template(1, "fill $node"),
	template(2, "confirm $kind"),
	template(1, "confirm move; confirm restore; confirm revert; confirm wipe"),
	template(1, "discard $kind"),
}

// generateData returns a history for the data oracle.
func generateData(seed uint64) scenario {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 2))}
	sc := scenario{seed: seed, settings: []string{"data"}}
	g.defineDatabase()
	g.expand("wait $short; snapshot; wait 3s")
	g.addMoves(slices.Clone(dataMoves))
	sc.steps = g.steps
	return sc
}

func (g *generator) defineDatabase() { g.add("run", g.database()) }

func (g *generator) database() body {
	id := pick(g, "/db", "/db", "/queue")
	b := body{"id": raw("%q", id)}
	if g.oneIn(6) {
		b.merge(`"volumes":[{"name":"data","persistent":{"size":16}}],"containers":[{"name":"main",` +
			`"resources":{"cpus":1,"mem":32},"exec":{"command":{"shell":"serve"}},` +
			`"volumeMounts":[{"name":"data","mountPath":"data"}]}]`)
	} else {
		b.merge(`"cmd":"serve","container":{"volumes":[{"containerPath":"data","persistent":{"size":16}}]}`)
		b["instances"] = raw("%d", pick(g, 1, 1, 2))
		if g.oneIn(2) {
			b["backup"] = raw(`{"schedule":"* * * * *","to":"/backups","keep":%d%s}`,
				pick(g, 1, 2), pick(g, "", "", `,"onLoss":"restore"`))
		}
	}
	if !slices.Contains(g.services, id) {
		g.services = append(g.services, id)
	}
	return b
}

var standbyMoves = []move{
	template(8, "partition $service; wait $short; recover-volume $service 0; wait $long; heal $service"),
	template(6, "partition $node; wait $long; recover-volume $service $index; wait $short"),
	template(4, "partition $node; recover-volume $service $index; wait $short; elect; wait $short; heal $node"),
	template(4, "partition $node; recover-volume $service $index; wait $short; snapshot; heal $node; wait $long"),
	template(6, "replace $node; gone $node; wait 12s; recover-volume $service $index; wait $short"),
	template(3, "unmount $node; recover-volume $service $index; wait $short; heal $node"),
	template(4, "partition $any; recover-volume $service $index; wait 12s; heal $any; wait 15s"),
	template(3, "damage-copy $n"),
	template(4, "damage-copy $n; partition $service; recover-volume $service 0; wait $short; elect; wait 3s; "+
		"recover-volume $service 0; wait $short; force-volume $service $index; wait $long; heal $service"),
	template(4, "move $service 0 any; wait 30s; damage-copy $n; partition $any; recover-volume $service 0; wait 3s; "+
		"recover-volume $service 0; wait $short; heal $any"),
	template(8, "attach-copy $service $n $index; wait $short"),
	template(2, "wipe-copy $service $n"),
	template(3, "drain $any; wait $long; reactivate $any"),
	template(3, "wait 15s"),
	template(4, "move $service 0 any; wait $short; cancel-move $service; wait 12s"),
	template(4, "move $service 0 any; wait 2s; partition $any; wait $short; elect; heal $any; wait 15s"),
	template(3, "move $service 0 any; wait 2s; replace $service; gone $service; wait 12s; recover-volume $service 0"),
	{4, func(g *generator) {
		b := body{}
		b.merge(pick(g, `"standby":null`, pick(g, standbySettings...), pick(g, standbySettings...),
			`"container":{"volumes":[{"containerPath":"data","persistent":{"size":32}}]}`))
		g.add("update $service", b)
	}},
}

var standbySettings = option{
	`"standby":{"intervalSeconds":5}`, `"standby":{"intervalSeconds":20}`,
	`"standby":{"intervalSeconds":5,"pools":["default"],"constraints":[["hostname","UNLIKE","n0"]]}`,
}

// generateStandby returns a history for the data oracle in which the first service has standby copies.
func generateStandby(seed uint64) scenario {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 4))}
	b := g.database()
	if b.merge(pick(g, standbySettings...)); b["containers"] == nil {
		b.merge(pick(g, ``, ``, `"constraints":[["rack","IS","r0"]]`, `"mode":"global"`))
	}
	if b["mode"] != nil {
		delete(b, "instances")
	}
	g.add("run", b)
	g.expand("wait $short; snapshot; wait 15s")
	g.addMoves(slices.Concat(dataMoves, standbyMoves))
	return scenario{seed: seed, settings: []string{"data", "standby"}, steps: g.steps}
}

// generateRewind returns a history for the data oracle in which the voter is restored from an image. The user then
// deploys the later definitions again, possibly before the nodes have registered.
func generateRewind(seed uint64) scenario {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 9))}
	g.defineDatabase()
	g.expand("wait 15s; snapshot; wait 3s")
	later := g.database()
	g.add("run", later)
	for range g.IntN(4) {
		g.expand("wait 15s; " + pick(g, "restart $service", "scale $service $count", "crash $service $n", "elect",
			"move $service $index any; wait 12s; confirm-move $service"))
	}
	g.expand("wait 15s")
	g.expand(pick(g, "rewind", "partition $node; rewind", "partition n0; partition n1; rewind"))
	g.add("run", later)
	g.expand(pick(g, "wait $short", "wait $long") + "; heal n0; wait $short; heal n1; heal n2; wait $long")
	return scenario{seed: seed, settings: []string{"data"}, steps: g.steps}
}
