package simulation

import (
	"math/rand/v2"
	"testing"

	"muster/offers/extension/tasklabel"
)

func TestComposeHistories(t *testing.T) { playHistories(t, *histories/4, generateCompose) }

const projectLabel = `"muster.compose.project":"shop","muster.compose.edition":"2"`

// generateCompose returns a history of one service as `compose up` defines it, which keeps its writable layers.
func generateCompose(seed uint64) scenario {
	const id = "/shop/web"
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 4)), services: []string{id}}
	volume := pick(g, "", "", `,"volumes":[{"containerPath":"data","persistent":{"size":16}}]`)
	size := pick(g, `"instances":1`, `"instances":3`, `"mode":"global"`, `"mode":"global"`)
	check, release := pick(g, "", appHealthChecks[0]), 0
	strategy := pick(g, "", `"upgradeStrategy":{"minimumHealthCapacity":0,"maximumOverCapacity":0}`)
	deploy := func(size, labels string) {
		b := body{"id": raw("%q", id), "labels": raw("{%s%s}", projectLabel, labels), "env": raw(`{"RELEASE":"%d"}`, release)}
		b.merge(`"cmd":"serve","cpus":0.1,"mem":32,"failOpen":true,` + size)
		b.merge(`"container":{"type":"MESOS","docker":{"image":"web"}` + volume + `}`)
		b.merge(check)
		b.merge(strategy)
		g.add("run", b)
	}
	stopAndStart := func(labels string) move {
		return move{3, func(*generator) {
			deploy(`"instances":0`, labels)
			g.expand("wait $short")
			deploy(size, "")
		}}
	}
	deploy(size, "")
	g.addMoves([]move{
		{4, func(*generator) { release++; deploy(size, "") }},
		stopAndStart(`,"muster.compose.suspended":"{}","muster.compose.stop-timeout":"1"`),
		stopAndStart(`,"muster.compose.suspended":"{}","muster.compose.stopped":"true"`),
		template(4, "wait 3s; crash $service $n"),
		template(2, "wait 3s; sicken $service $n"),
		template(2, "kill $service $n"),
		template(2, "restart $service"),
		template(1, "rollback $service"),
		template(3, "wait 3s; partition $service; wait $long; crash $service $n; heal $service"),
	})
	return scenario{seed: seed, steps: g.steps}
}

// checkLayers checks that a writable layer stays on its node, and is passed on only by a task that has ended.
func (w *world) checkLayers(b *batch) {
	for _, c := range b.calls {
		for _, op := range c.GetAccept().GetOperations() {
			for _, task := range op.GetLaunch().GetTaskInfos() {
				for _, l := range task.GetLabels().GetLabels() {
					if l.GetKey() == tasklabel.WritableLayer {
						w.checkLayer(w.attempts[task.GetTaskId().GetValue()], l.GetValue())
					}
				}
			}
		}
	}
}

func (w *world) checkLayer(a *attempt, layer string) {
	for _, other := range w.byOwner[a.owner] {
		if other.layer == layer && (other.agent != a.agent || other.live() && !other.wasLost) {
			w.fail("layer", "%s on %s got the layer of %s on %s", a.id, a.agent, other.id, other.agent)
		}
	}
	a.layer = layer
}
