package leadersim

import (
	"errors"
	"fmt"
	"time"

	"muster/node/frameworks/definition"
	"muster/offers"
	"muster/offers/mesos"
)

// silenceDuration is the length of each of the two stages of an outage.
const silenceDuration = 5 * time.Minute

// Overload updates a global service and a replicated one on a leader with limited CPU time. During the update, 30% of
// the sites lose their uplink. Five minutes later all others do too, and after five more minutes all return together.
type Overload struct {
	Sites    int
	Cores    float64
	Failover bool // the leader changes while all sites are unresponsive
	FailFast bool // stop within a second of the first wrong verdict
}

// Load is the result of an Overload, from the start of the update. All times are simulated.
type Load struct {
	Unreachable int // how often a node was marked unreachable, although all stayed alive
	Replaced    int // launches beyond one for each instance

	Elapsed, Reconnected time.Duration // until the update had finished; from the sites' return until all had registered
	Work                 time.Duration // the leader's CPU time
	LongestWait          time.Duration // of any work for a CPU
}

func (l Load) String() string {
	return fmt.Sprintf("%d nodes marked unreachable, %d needless launches, reconnected in %.0f s, updated in %.0f s, "+
		"%.0f s of CPU time, longest wait %.1f s",
		l.Unreachable, l.Replaced, l.Reconnected.Seconds(), l.Elapsed.Seconds(), l.Work.Seconds(), l.LongestWait.Seconds())
}

type overloadRun struct {
	fleetRun
	replicas int
}

// Run returns an error if the update does not finish, or if the leader's queue does not drain.
func (w Overload) Run() (Load, error) {
	f := &overloadRun{fleetRun{Sites: w.Sites, Services: 1}, max(1, w.Sites/10)}
	f.cluster = newCluster(func(*mesos.TaskInfo) mesos.TaskState { return mesos.TaskState_TASK_RUNNING })
	f.cores = float64(w.Sites) // the first deployment is not measured
	instances := w.Sites + f.replicas
	f.start(w.Sites, f.restoreScheduler)
	f.deployBoth("1")
	f.awaitReady(instances)

	began := f.now
	f.cores, f.load = w.Cores, Load{}
	if w.FailFast {
		f.failOnVerdict(began)
	}
	f.deployBoth("2")
	f.await("a fifth of the update", func() bool { return f.counts.launched >= instances*6/5 })
	f.cutOff(func(a *agent) bool { return a.number%10 >= 7 })
	f.advance(silenceDuration)
	f.cutOff(func(a *agent) bool { return a.number >= voterCount })
	f.advance(silenceDuration / 2)
	if w.Failover {
		f.elect(f.restoreScheduler)
	}
	f.advance(silenceDuration / 2)
	if f.leader.master.Outage().Since.IsZero() {
		f.check(errors.New("the leader holds no timeouts, so the workload does not test the rule for outages"))
	}
	f.restoreUplinks()
	f.awaitReady(instances)
	f.load.Elapsed = f.now.Sub(began)

	f.advance(time.Minute)
	if lag := f.leader.cpu.inputLag(); lag > 0 {
		f.check(fmt.Errorf("a minute after the update, the leader is still %v behind", lag))
	}
	f.load.Replaced = f.counts.launched - 2*instances
	return f.load, f.err
}

func (f *overloadRun) failOnVerdict(began time.Time) {
	if f.load.Unreachable > 0 {
		f.check(fmt.Errorf("a live node was marked unreachable after %v", f.now.Sub(began)))
	}
	f.after(time.Second, func() { f.failOnVerdict(began) })
}

func (f *overloadRun) deployBoth(tag string) {
	f.deploy(1, tag)
	const id = "/shop/web"
	image := repository + ":" + tag
	parsed, err := definition.Parse(fmt.Appendf(nil, `{
		"id": %q, "instances": %d, "cpus": 0.1, "mem": 32, "container": {"docker": {"image": %q}},
		"portDefinitions": [{"port": 0}], "healthChecks": [{"protocol": "MESOS_HTTP"}]
	}`, id, f.replicas, image))
	if !f.check(err) {
		return
	}
	if web, err := parsed.New(); f.check(err) {
		f.services.deploy(image, map[string]*definition.App{id: web})
	}
}

func (f *overloadRun) awaitReady(instances int) {
	f.await("ready instances", func() bool {
		return f.counts.healthy == instances && f.services.settled() && f.services.countReady() == instances
	})
}

// cutOff drops all packets of the selected sites. Their tasks keep running. The mesh closes their links much later.
func (f *overloadRun) cutOff(selected func(*agent) bool) {
	for _, a := range f.agents {
		if a.isCutOff || !selected(a) {
			continue
		}
		l, link := f.leader, a.link
		a.dropLink()
		a.isCutOff, f.lastHeard[a.peer] = true, f.now
		l.schedule(f.between(30*time.Second, 45*time.Second), func() {
			f.offline[a.id.GetValue()] = true
			l.cpu.enqueue(offers.AgentDisconnected{Link: link})
		})
	}
}

func (f *overloadRun) restoreUplinks() {
	began := f.now
	clear(f.lastHeard)
	for _, a := range f.agents {
		if a.isCutOff {
			a.isCutOff = false
			a.reconnect()
		}
	}
	f.await("the sites to return", func() bool { return f.counts.registered == len(f.agents) })
	f.load.Reconnected = f.now.Sub(began)
}
