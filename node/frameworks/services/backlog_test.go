package services

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/instance"
	"muster/offers/mesos"
	"muster/offers/registry"
)

const fleetOffer = " cpus:4;mem:4096;disk:1000;ports:[31000-32000]"

// globalFleet plays the nodes of the global service /g.
type globalFleet struct {
	*world
	hosts        []string
	unresponsive map[string]bool
	visitsAll    bool // every reconciliation starts without a scope
	log          []string
}

func newGlobalFleet(t *testing.T, nodes int, fields string) *globalFleet {
	f := &globalFleet{world: newWorld(t)}
	for n := range nodes {
		f.hosts = append(f.hosts, fmt.Sprintf("n%03d", n))
	}
	f.cluster.Unresponsive = func() map[string]bool { return maps.Clone(f.unresponsive) }
	f.lead()
	f.run("nodes " + strings.Join(f.hosts, " "))
	f.run(`run :: {"id":"/g","cmd":"0","mode":"global",` + fields + `}`)
	return f
}

func (f *globalFleet) service() *Service { return f.s.services["/g"] }

// run executes a scenario command, and adds the scheduler's actions to the log.
func (f *globalFleet) run(command string) {
	if f.visitsAll {
		f.service().scope = scope{}
	}
	for line := range strings.Lines(f.play("> " + command + "\n")) {
		if !strings.Contains(line, "revive") && !strings.Contains(line, "suppress") {
			f.log = append(f.log, line)
		}
	}
}

// advance lets a node take its next ordinary step.
func (f *globalFleet) advance(host string) {
	sv, agent := f.service(), "agent-"+host
	if p := sv.pulls[agent]; p != nil && p.running != nil {
		f.run("pulled " + host)
	} else if task, i := f.taskOn(host); i == nil {
		f.run("offer " + host + fleetOffer + " role=" + sv.Active.Role)
	} else if i.Phase() == instance.Stopping {
		f.run("is " + task + " KILLED")
	} else if !i.Running() {
		f.run("is " + task + " RUNNING listening")
	} else if HasHealthChecks(sv.App) && i.Healthy == nil {
		f.run("is " + task + " RUNNING healthy")
	}
}

func (f *globalFleet) taskOn(host string) (name string, i *Instance) {
	for _, i := range sortByIndex(slices.Clone(f.service().placed.OnAgent["agent-"+host])) {
		if !i.Dormant {
			return f.names[i.Task], i
		}
	}
	return "", nil
}

// step performs one random event, and logs the state of the service.
func (f *globalFleet) step(random *rand.Rand) {
	host, n := f.hosts[random.IntN(len(f.hosts))], random.IntN(1000)
	task, i := f.taskOn(host)
	switch p := f.service().pulls["agent-"+host]; {
	case n < 2:
		f.run(fmt.Sprintf(`change /g force :: {"cmd":"%d"}`, random.Int()))
	case n < 4:
		f.run("nodes " + strings.Join(f.hosts[random.IntN(2):], " "))
		f.wait(2)
	case n < 9:
		f.unresponsive = map[string]bool{"agent-" + host: true}
		f.wait(2)
	case n < 20:
		f.unresponsive = nil
		f.wait(2)
	case n < 22 && i != nil:
		f.run("is " + task + " FAILED")
	case n < 24 && i != nil:
		f.run("is " + task + " RUNNING failing")
	case n < 26 && i != nil:
		f.run("is " + task + " UNREACHABLE")
	case n < 100 && p != nil && p.running != nil:
		f.run("pulled " + host + " :: no such image")
	case n < 200:
		f.wait(1 + random.IntN(3))
	default:
		f.advance(host)
	}

	sv := f.service()
	f.checkIndexes()
	f.log = append(f.log, fmt.Sprintf("%+v %+v %d instances, %d deployments, wants %v, refused %v\n",
		sv.globalStatus(f.now), describeCanary(sv.canaryStatus()), sv.Active.Instances, len(f.s.deployments),
		sv.nodeWants, slices.Sorted(maps.Keys(sv.refusals))))
}

// checkIndexes compares the service's indexes with a search of all instances.
func (f *globalFleet) checkIndexes() {
	sv := f.service()
	var ports, unused int
	for _, i := range sv.Instances {
		if i.OpenPorts > 0 && sv.ready(i) && (ports == 0 || i.OpenPorts < ports) {
			ports = i.OpenPorts
		}
	}
	for sv.placed.AtIndex[unused] != nil {
		unused++
	}
	if sv.countOpenPorts() != ports || sv.unusedIndexes(1)[0] != unused || sv.usedBelow != unused {
		f.t.Fatalf("got %d open ports and the unused index %d, want %d and %d",
			sv.countOpenPorts(), sv.unusedIndexes(1)[0], ports, unused)
	}
}

func describeCanary(st *CanaryStatus) string {
	if st == nil {
		return ""
	}
	return st.Message
}

func (f *globalFleet) wait(seconds int) {
	for range 2 * seconds {
		f.run("wait 500ms")
	}
}

const (
	imageField  = `"container":{"docker":{"image":"shop"}},`
	volumeField = `"container":{"volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":8}}]},`
	checkField  = `"healthChecks":[{"protocol":"COMMAND","command":{"value":"true"}}],`
	byHalves    = `"upgradeStrategy":{"minimumHealthCapacity":0.5,"maximumOverCapacity":0}`
	byTenths    = `"upgradeStrategy":{"minimumHealthCapacity":0.9,"maximumOverCapacity":0}`
	byWaves     = `"upgradeStrategy":{"minimumHealthCapacity":0.7,"maximumOverCapacity":0,` +
		`"rollout":{"waves":[{"percent":20},{"percent":60}],"pauseSeconds":3,"maxFailures":3}}`
)

var fleetShapes = map[string]string{
	"plain": byHalves, "checks": imageField + checkField + byTenths, "volumes": volumeField + checkField + byHalves,
	"waves": imageField + checkField + byWaves,
}

// stepWithNodeChanges is like step, but sometimes changes a single node, or the leader, first.
func (f *globalFleet) stepWithNodeChanges(random *rand.Rand) {
	host := f.hosts[random.IntN(len(f.hosts))]
	switch n := random.IntN(1000); {
	case n < 3:
		f.setRack("retired", host)
		f.wait(2)
	case n < 6:
		f.changeAgent(host, func(a *registry.Agent) { a.Deactivated = new(true) })
		f.wait(2)
	case n < 9:
		f.changeAgent(host, func(a *registry.Agent) { a.DrainInfo = &mesos.DrainInfo{} })
		f.run("drain " + host)
		f.wait(2)
	case n < 12:
		f.run("maintain " + host)
	case n < 13:
		f.run("lead")
		for _, host := range f.hosts {
			if task, i := f.taskOn(host); i != nil && i.Running() {
				f.run("is " + task + " RUNNING")
			}
		}
	}
	f.step(random)
}

func TestBacklogDecidesLikeVisitingAllNodes(t *testing.T) {
	compareWithVisitingAllNodes(t, "", (*globalFleet).step)
}

func TestBacklogFollowsChangesOfSingleNodes(t *testing.T) {
	compareWithVisitingAllNodes(t, `"constraints":[["rack","UNLIKE","retired"]],`, (*globalFleet).stepWithNodeChanges)
}

// stepWithOutages is like step, but sometimes changes which of many nodes respond first.
func (f *globalFleet) stepWithOutages(random *rand.Rand) {
	if random.IntN(100) < 3 {
		f.unresponsive = map[string]bool{}
		for range random.IntN(len(f.hosts) / 2) {
			f.unresponsive["agent-"+f.hosts[random.IntN(len(f.hosts))]] = true
		}
		f.wait(2)
	}
	f.step(random)
}

func TestBacklogFollowsOutages(t *testing.T) {
	compareWithVisitingAllNodes(t, "", (*globalFleet).stepWithOutages)
}

func TestUpdateDoesNotRevisitUnresponsiveNodes(t *testing.T) {
	f := newGlobalFleet(t, 40, byTenths)
	for range 2 {
		for _, host := range f.hosts {
			f.advance(host)
		}
	}
	f.unresponsive = map[string]bool{}
	for _, host := range f.hosts[10:] {
		f.unresponsive["agent-"+host] = true
	}
	f.run(`change /g :: {"cmd":"1"}`)

	f.advance(f.hosts[0])
	f.advance(f.hosts[1])
	sv := f.service()
	if visited := len(sv.Instances) - sv.global.outOfScope; visited > 2 {
		t.Errorf("an event has visited %d nodes, want at most 2", visited)
	}
}

func compareWithVisitingAllNodes(t *testing.T, moreFields string, step func(*globalFleet, *rand.Rand)) {
	for name, fields := range fleetShapes {
		for seed := range uint64(2) {
			scoped, full := newGlobalFleet(t, 30, moreFields+fields), newGlobalFleet(t, 30, moreFields+fields)
			full.visitsAll = true
			a, b := rand.New(rand.NewPCG(seed, 1)), rand.New(rand.NewPCG(seed, 1))
			for n := range 2000 {
				step(scoped, a)
				step(full, b)
				if !slices.Equal(scoped.log, full.log) {
					t.Fatalf("%s, seed %d, step %d: got\n%s\nwant\n%s", name, seed, n, scoped.log, full.log)
				}
				scoped.log, full.log = nil, nil
			}
		}
	}
}

func TestRolloutEventVisitsOnlyItsNodes(t *testing.T) {
	const nodes = 100 // too few for batching
	for name, fields := range fleetShapes {
		f := newGlobalFleet(t, nodes, fields)
		for _, phase := range []string{"create", "update"} {
			if phase == "update" {
				f.run(`change /g :: {"cmd":"1"}`)
			}

			visits := 0
			for began := f.now; len(f.s.deployments) > 0; f.run("wait 5s") {
				if f.now.Sub(began) > 10*time.Minute {
					t.Fatalf("%s: the %s has not finished: %v", name, phase, f.service().refusals["agent-n000"])
				}
				for _, host := range f.hosts {
					last := f.service().global
					f.advance(host)
					if sv := f.service(); sv.global != last {
						visits += len(sv.Instances) - sv.global.outOfScope + len(sv.scope.agents)
					}
				}
			}
			if len(f.s.unsettled) > 0 {
				t.Errorf("%s: Degraded still examines the service after the %s", name, phase)
			}
			if visits > 15*nodes {
				t.Errorf("%s: the %s has visited each node %d times, want at most 15", name, phase, visits/nodes)
			}
		}
	}
}
