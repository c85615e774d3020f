package leadersim

import (
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/offers/mesos"
)

// Phase names something that happens to a cluster.
type Phase string

// The phases of a Fleet, with their units.
const (
	Create    Phase = "create"     // all services are deployed; per instance
	Backup    Phase = "backup"     // one service's scheduled backups run; per backup
	Update    Phase = "update"     // one service gets a new image; per instance
	Crash     Phase = "crash"      // single instances fail, one after another; per restart
	MassCrash Phase = "mass-crash" // one service fails everywhere within ten seconds; per restart
	NodeLoss  Phase = "node-loss"  // single sites become unreachable, and return; per site
	Join      Phase = "join"       // single sites join, one after another; per site
	Failover  Phase = "failover"   // the leader is replaced; per site
	Idle      Phase = "idle"       // ten minutes pass, with one reconciliation of all tasks; per site
)

// Phases lists the phases of a Fleet in the order in which they run.
var Phases = []Phase{Create, Backup, Update, Crash, MassCrash, NodeLoss, Join, Failover, Idle}

const (
	repository        = "registry.example.com/shop"
	reconcileInterval = 10 * time.Minute // of the schedulers
	backupDelay       = 21 * time.Minute // from the epoch to the backups of the first service
)

// Fleet is a cluster of one-node sites that run global services, each with a volume, a secret, a health check and
// scheduled backups.
type Fleet struct {
	Sites, Services int
	Phases          []Phase // Create always runs
	Stateless       bool    // small services with only a port and a health check; there is no phase Backup
	NoMap           bool    // omit the network map, to profile the rest faster

	Before func(Phase) // if set, called before each phase is measured
	After  func(Cost)  // if set, called after each phase has succeeded
}

type fleetRun struct {
	Fleet
	*cluster
	services *serviceCore
	replaced int // the number of tasks that the phases have crashed or updated
}

// Run returns the cost of each phase. It fails if a phase has the wrong outcome.
func (w Fleet) Run() (costs []Cost, err error) {
	f := &fleetRun{Fleet: w}
	f.cluster = newCluster(func(*mesos.TaskInfo) mesos.TaskState { return mesos.TaskState_TASK_RUNNING })
	f.hasMap = !w.NoMap
	steps := map[Phase]func() int{
		Create: f.create, Backup: f.backUp, Update: f.update, Crash: f.crashSingly, MassCrash: f.crashEverywhere,
		NodeLoss: f.loseSites, Join: f.addSites, Failover: f.failOver, Idle: f.idle,
	}
	for _, p := range w.Phases {
		if steps[p] == nil || (p == Backup && w.Stateless) {
			return nil, fmt.Errorf("unknown phase %q", p)
		}
	}
	f.start(w.Sites, f.restoreScheduler)
	for _, p := range Phases {
		if p != Create && !slices.Contains(w.Phases, p) {
			continue
		}
		f.advanceToPhase(p)
		if w.Before != nil {
			w.Before(p)
		}
		cost, err := f.measure(p, steps[p])
		if err != nil {
			return nil, err
		}
		if w.After != nil {
			w.After(cost)
		}
		costs = append(costs, cost)
	}
	return costs, nil
}

func (f *fleetRun) restoreScheduler(l *leader) core {
	f.services = newServiceCore(l)
	return f.services
}

// advanceToPhase waits until just after a periodic reconciliation, which would otherwise fall into short phases by
// chance. Idle measures it.
func (f *fleetRun) advanceToPhase(p Phase) {
	switch p {
	case Create, Failover, Idle:
		f.advance(10 * time.Second)
	case Backup:
		f.advance(max(0, epoch.Add(backupDelay-time.Second).Sub(f.now)))
		f.expect("backups before their phase", f.services.backups, 0)
	default:
		f.advance(reconcileInterval - f.now.Sub(f.leader.elected)%reconcileInterval + 10*time.Second)
	}
}

func serviceID(n int) string { return fmt.Sprint("/shop/s", n) }

// deploy creates or updates the first services.
func (f *fleetRun) deploy(services int, tag string) {
	definitions, image := map[string]*definition.App{}, repository+":"+tag
	for n := range services {
		parsed, err := definition.Parse(f.define(n, image))
		if !f.check(err) {
			return
		}
		definitions[serviceID(n)], err = parsed.New()
		f.check(err)
	}
	f.services.deploy(image, definitions)
}

// define returns the definition of the n-th service.
func (f *fleetRun) define(n int, image string) []byte {
	if f.Stateless {
		return fmt.Appendf(nil, `{
			"id": %q, "mode": "global", "cpus": 0.01, "mem": 32, "container": {"docker": {"image": %q}},
			"portDefinitions": [{"port": 0}], "healthChecks": [{"protocol": "MESOS_HTTP"}]
		}`, serviceID(n), image)
	}

	backupAt := epoch.Add(-time.Hour) // next due after the simulation
	if n == 0 && slices.Contains(f.Phases, Backup) {
		backupAt = epoch.Add(backupDelay)
	}
	return fmt.Appendf(nil, `{
		"id": %q, "mode": "global", "cpus": 0.1, "mem": 32,
		"container": {"docker": {"image": %q}, "volumes": [{"containerPath": "data", "persistent": {"size": 16}}]},
		"portDefinitions": [{"port": 0}], "healthChecks": [{"protocol": "MESOS_HTTP"}],
		"secrets": {"password": {"source": %q}}, "env": {"PASSWORD": {"secret": "password"}},
		"backup": {"schedule": "%d %d * * *", "to": "/backups"}
	}`, serviceID(n), image, secretName, backupAt.Minute(), backupAt.Hour())
}

// awaitHealthy waits until the agents and the leader agree that all instances are healthy. It checks that no other
// task has been replaced, and no other volume has been created.
func (f *fleetRun) awaitHealthy() {
	instances := len(f.agents) * f.Services
	f.await("healthy instances", func() bool {
		return f.counts.registered == len(f.agents) && f.counts.healthy == instances &&
			f.counts.launched >= instances+f.replaced && f.services.settled() && f.services.countReady() == instances
	})
	f.advance(time.Second)
	f.expect("launches", f.counts.launched, instances+f.replaced)
	if !f.Stateless {
		f.expect("volumes", f.counts.volumes, instances)
	}
	f.leader.network.expectReady(instances)
}

func (f *fleetRun) create() int {
	f.deploy(f.Services, "1")
	f.awaitHealthy()
	return f.counts.launched
}

func (f *fleetRun) backUp() int {
	f.await("backups", func() bool { return f.services.backups >= len(f.agents) })
	f.awaitHealthy()
	f.expect("backups", f.services.backups, len(f.agents))
	f.expect("recorded backups", f.services.countBackedUp(), len(f.agents))
	return len(f.agents)
}

func (f *fleetRun) update() int {
	f.deploy(1, "2")
	f.replaced += len(f.agents)
	f.awaitHealthy()
	return len(f.agents)
}

func (f *fleetRun) crash(a *agent, service int) {
	f.replaced++
	for _, t := range a.tasks {
		if placement.ServiceOf(t.id) == serviceID(service) {
			a.setState(t, mesos.TaskState_TASK_FAILED, nil)
		}
	}
}

func (f *fleetRun) crashSingly() int {
	const crashes = 10
	for n := range crashes {
		f.crash(f.agents[(voterCount+n)%len(f.agents)], n%f.Services)
		f.awaitHealthy()
	}
	return crashes
}

func (f *fleetRun) crashEverywhere() int {
	const period = 10 * time.Second
	for _, a := range f.agents {
		f.after(f.between(0, period), func() { f.crash(a, 0) })
	}
	f.advance(period)
	f.awaitHealthy()
	return len(f.agents)
}

func (f *fleetRun) loseSites() int {
	lost := f.agents[max(0, len(f.agents)-4):] // the first ones are the voters
	for _, a := range lost {
		a.disconnect()
		f.advance(reregisterTimeout + 15*time.Second)
		f.expect("ready instances without one site", f.services.countReady(), (len(f.agents)-1)*f.Services)
		f.leader.network.expectReady((len(f.agents) - 1) * f.Services)
		a.connect()
		f.awaitHealthy()
	}
	return len(lost)
}

func (f *fleetRun) addSites() int {
	const sites = 10
	for range sites {
		f.join()
		f.awaitHealthy()
	}
	return sites
}

func (f *fleetRun) failOver() int {
	backedUp := f.services.countBackedUp()
	f.elect(f.restoreScheduler)
	f.awaitHealthy()
	f.expect("recorded backups", f.services.countBackedUp(), backedUp)
	return len(f.agents)
}

func (f *fleetRun) idle() int {
	f.advance(reconcileInterval)
	f.awaitHealthy()
	return len(f.agents)
}
