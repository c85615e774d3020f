package network

import (
	"crypto/sha256"
	"encoding/json"
	"flag"
	"fmt"
	"runtime"
	"testing"

	"muster/node/frameworks/services"
	"muster/node/netmap"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/offers/view"
)

const fleetServices = 10

var (
	smallFleet = flag.Int("small-fleet", 100, "nodes of the smaller cluster whose costs are compared")
	largeFleet = flag.Int("large-fleet", 400, "nodes of the larger one")
)

func fleetNode(i int) string { return fmt.Sprintf("%.26x", sha256.Sum256(fmt.Append(nil, i))) }

// newFleet returns a secured cluster in which every node is a site of its own and runs every service.
func newFleet(t *testing.T, nodes int) *world {
	w := newWorld(t)
	w.commit(registry.SecureOp())
	for i := range nodes {
		w.join(fleetNode(i), i, fmt.Sprint("site", i))
	}
	for i := range 3 {
		w.voters = append(w.voters, netmap.NodeID(fleetNode(i)))
		w.receivers.Add(w.voters[i], false)
	}
	for s := range fleetServices {
		name := fmt.Sprint("s", s)
		w.put(services.Store, services.DefinitionKeyPrefix+name, json.RawMessage(`{"app":{}}`))
		for i := range nodes {
			w.publish(view.TaskEvent(instanceTask(name, fleetNode(i), i, mesos.TaskState_TASK_RUNNING), nil, false))
		}
	}
	w.update()
	return w
}

// allocatedBytes returns the mean over several calls of f.
func allocatedBytes(f func(i int)) float64 {
	const calls = 20
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for i := range calls {
		f(i)
	}
	runtime.ReadMemStats(&after)
	return float64(after.TotalAlloc-before.TotalAlloc) / calls
}

// eventCosts returns the bytes that the leader allocates for each kind of event, including the followers' updates.
func eventCosts(t *testing.T, nodes int) map[string]float64 {
	w, frames := newFleet(t, nodes), 0
	w.receive = func(netmap.NodeID, []byte) { frames++ }
	setState := func(node, number int, state mesos.TaskState) {
		w.builder.ObserveEvent(view.TaskEvent(instanceTask("s0", fleetNode(node), number, state), nil, false))
		before := frames
		w.update()
		if frames == before {
			t.Fatalf("%v was sent to no node", state)
		}
	}
	return map[string]float64{
		"restart": allocatedBytes(func(i int) {
			setState(i, i, mesos.TaskState_TASK_FAILED)
			setState(i, nodes+i, mesos.TaskState_TASK_STAGING)
			setState(i, nodes+i, mesos.TaskState_TASK_RUNNING)
		}),
		"join": allocatedBytes(func(i int) {
			w.join(fleetNode(nodes+i), nodes+i, "")
			w.update()
		}),
		"node loss": allocatedBytes(func(i int) {
			i += nodes / 2
			lost := &registry.MarkAgentUnreachable{AgentId: agentInfo(fleetNode(i)).Id}
			w.commit(&registry.Op{Op: &registry.Op_MarkAgentUnreachable{MarkAgentUnreachable: lost}})
			for s := range fleetServices {
				task := instanceTask(fmt.Sprint("s", s), fleetNode(i), i, mesos.TaskState_TASK_UNREACHABLE)
				w.builder.ObserveEvent(view.TaskEvent(task, nil, true))
			}
			w.update()
		}),
	}
}

func TestCostOfAnEventDoesNotGrowWithTheCluster_Long(t *testing.T) {
	small, large := eventCosts(t, *smallFleet), eventCosts(t, *largeFleet)
	for event, cost := range large {
		t.Logf("%s: %.0f bytes with %d nodes, %.0f with %d", event, small[event], *smallFleet, cost, *largeFleet)
		if cost > 1.5*small[event] || cost > 500e3 {
			t.Errorf("%s: want at most 500 kB, and at most 1.5 times as much as in the small fleet", event)
		}
	}
}

func TestCostOfADefinitionDoesNotGrowWithTheNumberOfServices(t *testing.T) {
	cost := func(existing int) float64 {
		w := newWorld(t)
		define := func(i int) {
			w.put(services.Store, fmt.Sprint(services.DefinitionKeyPrefix, "shop/s", i), json.RawMessage(`{"app":{}}`))
		}
		for i := range existing {
			define(i)
		}
		w.update()
		return allocatedBytes(func(i int) {
			define(existing + i)
			w.update()
		})
	}
	small, large := cost(100), cost(1000)
	t.Logf("%.0f bytes with 100 services, %.0f with 1,000", small, large)
	if large > 2*small {
		t.Error("want at most twice as much")
	}
}

func TestIrrelevantEventsCauseNoUpdate(t *testing.T) {
	w := newFleet(t, 3)
	before := w.update()
	w.publish(view.AgentEvent(w.view.Agent(fleetNode(0))))
	w.addFramework("marathon", "marathon", acl.BuiltInPrincipal)
	w.publish(view.TaskEvent(instanceTask("other", fleetNode(0), 0, mesos.TaskState_TASK_FINISHED), nil, false))
	w.put(services.Store, "instance", 1)
	w.put("other", services.DefinitionKeyPrefix+"s0", 1)
	if w.builder.Stale() {
		t.Error("the builder has work")
	}
	w.publish(view.TaskEvent(instanceTask("s0", fleetNode(0), 0, mesos.TaskState_TASK_RUNNING), nil, false))
	w.put(services.Store, services.DefinitionKeyPrefix+"s0", json.RawMessage(`{"app":{"cpus":2}}`))
	w.builder.Recheck()
	if w.update() != before {
		t.Error("the map has a new version")
	}
}
