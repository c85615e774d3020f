package services

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
)

var scopeSeeds = flag.Int("scope-seeds", 10, "number of histories that compare a slot scope with all slots")

const roomyOffer = "cpus:100;mem:100000;disk:100000;ports:[31000-32000]"

func numberedHosts(n int) (hosts []string) {
	for number := range n {
		hosts = append(hosts, fmt.Sprint("n", number))
	}
	return hosts
}

// perform executes commands, and returns what the scheduler did.
func (w *world) perform(commands ...string) string {
	return w.play("> " + strings.Join(commands, "\n> ") + "\n")
}

// namesWhere returns the short names of the tasks of /web that satisfy match.
func (w *world) namesWhere(match func(*Instance) bool) (names []string) {
	for _, i := range w.s.services["/web"].sortedInstances() {
		if !i.Dormant && match(i) {
			names = append(names, w.names[i.Task])
		}
	}
	return names
}

// finishTransitions reports that the tasks of /web have started or stopped.
func (w *world) finishTransitions() {
	for _, name := range w.namesWhere(func(i *Instance) bool { return i.Phase() == instance.Stopping }) {
		w.perform("is " + name + " KILLED")
	}
	for _, name := range w.namesWhere(func(i *Instance) bool { return !i.Running() }) {
		w.perform("is " + name + " RUNNING")
	}
}

// randomReplicaCommand returns an event for /web, or a change of it.
func (w *world) randomReplicaCommand(random *rand.Rand, hosts []string) string {
	report := func(state string, most int, match func(*Instance) bool) string {
		names := w.namesWhere(match)
		if len(names) == 0 {
			return "wait 1s"
		}
		random.Shuffle(len(names), reflect.Swapper(names))
		return "is " + strings.Join(names[:min(len(names), 1+random.IntN(most))], " ") + " " + state
	}
	anyTask := func(*Instance) bool { return true }
	host := hosts[random.IntN(len(hosts))]

	switch n := random.IntN(200); {
	case n < 10:
		return report("RUNNING", 10, func(i *Instance) bool { return !i.Running() })
	case n < 45:
		return report("RUNNING healthy", 60, func(i *Instance) bool {
			return i.Healthy == nil || w.s.driver.Unconfirmed(i.Task)
		})
	case n < 80:
		return report("KILLED", 10, func(i *Instance) bool { return i.Phase() == instance.Stopping })
	case n < 130:
		offered := strings.Join(hosts[random.IntN(len(hosts)):], ",")
		return fmt.Sprintf("offer %s %s zone=z%d", offered, roomyOffer, n%3)
	case n < 165:
		return fmt.Sprintf("wait %ds", 1+random.IntN(15))
	case n < 172:
		return report("FAILED", 2, anyTask)
	case n < 178:
		return report("RUNNING failing", 2, anyTask)
	case n < 184:
		return report("UNREACHABLE", 2, anyTask)
	case n < 187:
		return "lost " + host
	case n < 189:
		return "drain " + host
	case n < 194:
		return fmt.Sprintf(`change /web force :: {"cmd":"v%d"}`, random.IntN(3))
	case n < 198:
		return fmt.Sprintf(`change /web force :: {"instances":%d}`, w.s.App("/web").Instances-3+random.IntN(7))
	}
	return "lead"
}

func randomReplicatedService(random *rand.Rand, instances int) string {
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	strategy := pick(`1,"maximumOverCapacity":0`, `1,"maximumOverCapacity":0.1`, `0.9,"maximumOverCapacity":0`,
		`0.95,"maximumOverCapacity":0.05`, `0.5,"maximumOverCapacity":0.3`, `1,"maximumOverCapacity":1`)
	return fmt.Sprintf(`run :: {"id":"/web","cmd":"x","cpus":0.01,"mem":1,"instances":%d,"killSelection":%q,`+
		`"healthChecks":[{"protocol":"COMMAND","command":{"value":"true"}}],"constraints":[%s],`+
		`"unreachableStrategy":{"inactiveAfterSeconds":10,"expungeAfterSeconds":30},`+
		`"upgradeStrategy":{"minimumHealthCapacity":%s}}`,
		instances, pick("YOUNGEST_FIRST", "OLDEST_FIRST"), pick("", `["zone","MAX_PER","1000"]`), strategy)
}

func TestSlotScopeDecidesLikeFullReconciliation(t *testing.T) {
	hosts := numberedHosts(8)
	for seed := range uint64(*scopeSeeds) {
		random := rand.New(rand.NewPCG(seed, 1))
		unresponsive := map[string]bool{}
		scoped, full := newWorld(t), newWorld(t)
		for _, w := range []*world{scoped, full} {
			w.cluster.Unresponsive = func() map[string]bool { return unresponsive }
			w.perform("lead")
		}

		command := randomReplicatedService(random, 60)
		for step := range 300 {
			if sv := full.s.services["/web"]; sv != nil {
				sv.scope = scope{}
			}
			if got, want := scoped.perform(command), full.perform(command); got != want {
				t.Fatalf("seed %d, step %d: got\n%s\nwant\n%s", seed, step, got, want)
			}
			if random.IntN(25) == 0 {
				unresponsive = map[string]bool{fmt.Sprint("agent-n", random.IntN(2*len(hosts))): true}
			}
			command = scoped.randomReplicaCommand(random, hosts)
		}
	}
}

func TestOccupancyMatchesFullCount(t *testing.T) {
	hosts := numberedHosts(8)
	for seed := range uint64(4) {
		random, w := rand.New(rand.NewPCG(seed, 2)), newWorld(t)
		w.perform(randomReplicatedService(random, largeService+20), "offer n0,n1 "+roomyOffer+" zone=z0")
		for step := range 150 {
			w.perform(w.randomReplicaCommand(random, hosts))
			p := w.s.placer(w.now, w.s.services["/web"], nil)
			p.request(p.Active, 0, false)

			var counted, got, want placement.Request
			for _, i := range p.Instances {
				if values, counts := p.occupantValues(i, p.Active, false); counts {
					counted.Add(i.Agent, values)
				}
			}
			got.ShareCounts(&w.s.occupancies["/web"].counts)
			want.ShareCounts(&counted)
			if !reflect.DeepEqual(got, want) {
				t.Fatalf("seed %d, step %d: got %+v, want %+v", seed, step, got, want)
			}
		}
	}
}

func TestReplicatedServiceVisitsOnlySlotsThatNeedAttention(t *testing.T) {
	w := newWorld(t)
	offer := "offer " + strings.Join(numberedHosts(10), ",") + " " + roomyOffer
	w.perform(`run :: {"id":"/web","cmd":"x","cpus":0.01,"mem":1,"instances":500,`+
		`"upgradeStrategy":{"minimumHealthCapacity":1,"maximumOverCapacity":0}}`, offer)
	w.finishTransitions()
	w.perform("wait 1m", "is web#7 FAILED")
	sv := w.s.services["/web"]
	if got := slices.Collect(maps.Keys(sv.scope.slots.indexes)); len(got) != 1 {
		t.Errorf("after a crash, the scope has the indexes %v, want one", got)
	}

	w.perform("wait 5s", offer, `change /web :: {"cmd":"y"}`)
	for range 30 {
		w.finishTransitions()
		w.perform("wait 11s", offer)
		if got := sv.scopeSize(); got > 2*pullAhead {
			t.Fatalf("an update of one instance at a time visits %d indexes", got)
		}
	}
	if updated := len(w.namesWhere(sv.upToDate)); updated < 10 {
		t.Errorf("only %d instances were updated", updated)
	}
}
