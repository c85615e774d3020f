package leadersim

import (
	"fmt"
	"time"

	"muster/node/frameworks/definition"
	"muster/offers/mesos"
)

// Replicas is a cluster that runs replicated services with health checks. Each is deployed by a request of its own.
type Replicas struct {
	Nodes, Services int
	Instances       int           // of each service
	Surge           float64       // maximumOverCapacity
	Interval        time.Duration // between two requests
	NoMap           bool          // omit the network map, to profile the rest faster

	Before func(Phase) // if set, called before each phase is measured
	After  func(Cost)  // if set, called after each phase has succeeded
}

type replicasRun struct {
	Replicas
	*cluster
	services *serviceCore
	launches int // that the phases so far require
}

// Run returns the costs of the phases Create, Update and Crash. The update affects all services.
func (w Replicas) Run() (costs []Cost, err error) {
	r := &replicasRun{Replicas: w}
	r.cluster = newCluster(func(*mesos.TaskInfo) mesos.TaskState { return mesos.TaskState_TASK_RUNNING })
	r.hasMap = !w.NoMap
	r.start(w.Nodes, func(l *leader) core {
		r.services = newServiceCore(l)
		return r.services
	})

	steps := map[Phase]func() int{
		Create: func() int { return r.deploy("1") }, Update: func() int { return r.deploy("2") }, Crash: r.crashSingly,
	}
	for _, p := range []Phase{Create, Update, Crash} {
		r.advance(reconcileInterval - r.now.Sub(r.leader.elected)%reconcileInterval + 10*time.Second)
		if w.Before != nil {
			w.Before(p)
		}
		cost, err := r.measure(p, steps[p])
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

func (r *replicasRun) deploy(tag string) int {
	image := repository + ":" + tag
	for n := range r.Services {
		parsed, err := definition.Parse(fmt.Appendf(nil, `{
			"id": %q, "instances": %d, "cpus": 0.01, "mem": 8, "container": {"docker": {"image": %q}},
			"portDefinitions": [{"port": 0}], "healthChecks": [{"protocol": "MESOS_HTTP"}],
			"upgradeStrategy": {"minimumHealthCapacity": 1, "maximumOverCapacity": %g}
		}`, serviceID(n), r.Instances, image, r.Surge))
		if !r.check(err) {
			return 0
		}
		app, err := parsed.New()
		r.check(err)
		r.services.deploy(image, map[string]*definition.App{serviceID(n): app})
		r.advance(r.Interval)
	}
	r.launches += r.Services * r.Instances
	r.awaitHealthy()
	return r.Services * r.Instances
}

func (r *replicasRun) crashSingly() (crashes int) {
	const maxCrashes = 10
	for _, a := range r.agents {
		if len(a.tasks) > 0 && crashes < maxCrashes {
			a.setState(a.tasks[0], mesos.TaskState_TASK_FAILED, nil)
			crashes++
			r.launches++
			r.awaitHealthy()
		}
	}
	return crashes
}

// awaitHealthy waits until the agents and the leader agree that all instances are healthy. It checks that no other
// task has been replaced.
func (r *replicasRun) awaitHealthy() {
	instances := r.Services * r.Instances
	r.await("healthy instances", func() bool {
		return r.counts.healthy == instances && r.counts.launched >= r.launches && r.services.settled() &&
			r.services.countReady() == instances
	})
	r.advance(time.Second)
	r.expect("launches", r.counts.launched, r.launches)
	r.leader.network.expectReady(instances)
}
