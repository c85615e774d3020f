package simulation

import (
	"cmp"
	"fmt"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/storage"
	"muster/offers/mesos"
	"muster/offers/resource"
)

type serviceModel struct {
	stored     *definition.App   // the definition after the last stored batch
	inForce    []*definition.App // definitions that the scheduler may currently be deploying
	versions   map[string]*definition.App
	askedPorts []int  // service ports that a user has set explicitly
	sparse     bool   // the service's indexes may have gaps
	promoted   string // the last version that a user has promoted
	paused     bool   // see recordPauses
	injected   bool   // a definition simulates an earlier release and may be invalid
}

func newServiceScheduler(seed [32]byte, entries map[string][]byte, p placement.Policy) (*services.Scheduler, error) {
	s, err := services.New(seed, entries, p)
	if err == nil {
		s.EnablePins()
	}
	return s, err
}

func (w *world) handleServiceEvent(e services.Event) {
	if e.TagLookup != nil {
		w.resolveTag(e.TagLookup)
	}
	if e.VolumeWork {
		w.wakeWorker()
	}
}

func (w *world) scheduler() *services.Scheduler { return w.services.core.(*services.Scheduler) }

func (w *world) serviceModel(id string) *serviceModel {
	if w.serviceModels[id] == nil {
		w.serviceModels[id] = &serviceModel{versions: map[string]*definition.App{}}
		w.serviceIDs = append(w.serviceIDs, id)
	}
	return w.serviceModels[id]
}

// runsConfiguration reports whether a launched task matches a definition without being restarted.
func (w *world) runsConfiguration(a *attempt, def *definition.App) bool {
	own := w.serviceModels[a.owner].versions[a.version()]
	return own != nil && own.VersionInfo.LastConfigChange == def.VersionInfo.LastConfigChange
}

// recordDefinitions records the current service definitions. It is called after each request, because a batch may hold
// several requests.
func (w *world) recordDefinitions() {
	for _, id := range w.serviceIDs {
		m, a := w.serviceModels[id], w.scheduler().App(id)
		if !slices.Contains(m.inForce, a) {
			m.inForce = append(m.inForce, a)
		}
		if a == nil {
			w.serviceDeleted(id)
		} else {
			m.versions[a.Version] = a
			if a.Backup != nil && a.Backup.OnLoss == definition.RestoreOnLoss {
				w.restoresOnLoss[id] = true
				for _, mount := range a.GroupMounts() {
					w.restoresOnLoss[storage.GroupVolumeID(path.Dir(id), mount.Name)] = true
				}
			}
			m.sparse = m.sparse || !a.IsResident() || a.IsGlobal()
		}
	}
}

// observeServices checks the invariants after the services scheduler has stored a batch.
func (w *world) observeServices(b *batch) {
	if w.observeMoves(); w.oracle != nil {
		w.recordLaunches(b, "MARATHON_APP_ID", func(a *attempt) {
			w.forkIfHidden(a)
			w.checkProvenVolumes(a)
		})
		w.checkSplits()
		w.observeStandbys()
		return
	}
	if len(b.writes)+len(b.updates)+len(b.calls) == 0 {
		return
	}
	w.recordDefinitions()
	var victims []*attempt
	for _, c := range b.calls {
		if a := w.attempts[c.GetKill().GetTaskId().GetValue()]; a != nil && a.reportedReady() {
			victims = append(victims, a)
		}
	}
	// Record which instances were ready before this batch. The scheduler may have made its decision before it handled
	// all of the batch's updates.
	wereReady := map[*attempt]bool{}
	for _, s := range b.updates {
		if a := w.attempts[s.GetTaskId().GetValue()]; a != nil && a.reportedReady() {
			wereReady[a] = true
		}
	}
	w.recordUpdates(b, func(a *attempt) { wereReady[a] = wereReady[a] || a.reportedReady() })
	deployments := w.scheduler().Deployments()
	w.openGates(deployments, wereReady)
	w.recordLaunches(b, "MARATHON_APP_ID", func(a *attempt) {
		w.recordClaims(a)
		w.checkGates(a)
		w.checkGlobalLaunch(a)
		w.checkCanaryLaunch(a)
		w.checkRolloutLaunch(a)
	})
	w.checkLayers(b)
	for _, a := range victims {
		w.checkFloor(a, wereReady, func(other *attempt) bool {
			return !b.unresponsive[other.agent] && other.reportedIn == w.term
		})
		a.killed = true
	}
	for _, c := range b.calls {
		if a := w.attempts[c.GetKill().GetTaskId().GetValue()]; a != nil {
			a.killed = true
		}
	}
	w.recordPauses()
	changed := false
	for _, id := range w.serviceIDs {
		m, a := w.serviceModels[id], w.scheduler().App(id)
		changed = changed || m.stored != a
		if m.stored = a; !awaitsStep(deployments, id) {
			m.inForce = append(m.inForce[:0], a)
		}
	}
	if changed {
		w.checkServicePorts()
	}
}

// awaitsStep reports whether a service will be changed by a later step of a running deployment.
func awaitsStep(deployments []services.Deployment, id string) bool {
	return slices.ContainsFunc(deployments, func(d services.Deployment) bool {
		return d.Current < len(d.Steps) && hasAction(d.Steps[d.Current+1:], id)
	})
}

func hasAction(steps []services.Step, id string) bool {
	return slices.ContainsFunc(steps, func(s services.Step) bool {
		return slices.ContainsFunc(s.Actions, func(a services.Action) bool { return a.App == id })
	})
}

// floor returns the minimum number of instances that must stay ready while a service is updated or moved.
func floor(a *definition.App) int {
	if a == nil {
		return 0
	}
	n := int(math.Ceil(float64(a.Instances)*a.UpgradeStrategy.MinimumHealthCapacity - 1e-9))
	if a.IsResident() || a.IsSingleWriter() { // an instance with volumes cannot start before its predecessor has stopped
		n = min(n, a.Instances-1)
	}
	return n
}

// countReady returns the number of a service's instances that match the filter and are ready. An instance also counts
// if the scheduler may still consider it ready.
func (w *world) countReady(service string, wereReady map[*attempt]bool, match func(*attempt) bool) (n int) {
	for _, a := range w.byOwner[service] {
		if (a.process.ready() || a.reportedReady() || wereReady[a]) && match(a) {
			n++
		}
	}
	return n
}

// checkFloor checks that enough instances stay ready when a scheduler or a draining agent kills an instance. Only
// those for which responds is true count.
func (w *world) checkFloor(victim *attempt, wereReady map[*attempt]bool, responds func(*attempt) bool) {
	m := w.serviceModels[victim.owner]
	if m == nil || victim.killed || victim.killAllowed || victim.wasLost || !victim.process.ready() ||
		!victim.reportedReady() {
		return
	}
	if len(victim.mounts) > 0 && (victim.process.node.leaving() || w.scaledAway(victim)) {
		return // the instance cannot move, and a scale-down must remove the highest index regardless of readiness
	}
	if len(w.scheduler().App(victim.owner).GroupMounts()) > 0 && victim.process.node.leaving() {
		return // nor can the user of a group volume
	}
	if a := w.scheduler().App(victim.owner); a != nil && a.IsResident() && len(victim.mounts) == 0 &&
		must(strconv.Atoi(victim.index())) >= a.Instances {
		return // the same if the update adds the volumes
	}
	if w.isGlobal(victim) || slices.ContainsFunc(m.inForce, func(a *definition.App) bool { return a != nil && a.IsGlobal() }) {
		w.checkGlobalKill(victim)
		return
	}
	if w.isCanary(victim) {
		return // a canary is not part of the minimum
	}
	least := math.MaxInt
	for _, a := range m.inForce {
		least = min(least, floor(a))
		if a != nil && a.Instances > 1 && a.UpgradeStrategy.MinimumHealthCapacity < 1 {
			least = min(least, a.Instances-1) // an update may need the place of an old instance
		}
	}
	left := w.countReady(victim.owner, wereReady, func(a *attempt) bool { return a != victim && !a.killed && responds(a) })
	if left < least {
		w.fail("floor", "killing %s leaves %d ready instances of %s; the floor is %d",
			victim.id, left, victim.owner, least)
	}
}

func (w *world) scaledAway(a *attempt) bool {
	return slices.ContainsFunc(w.scheduler().Storage().Volumes(nil), func(v storage.VolumeSet) bool {
		return v.Instance == a.instance() && v.State == storage.Spare
	})
}

// drainDeadline is how long a drain waits for the built-in schedulers.
const drainDeadline = 10 * time.Minute

// checkDrainKill checks that enough instances stay ready when a draining agent kills an instance. Fewer may stay ready
// at the drain deadline, but only if a fault or the service's definition has prevented a replacement from starting.
func (w *world) checkDrainKill(p *process) {
	if w.registry.FrameworkRemoved(p.framework.GetId().GetValue()) {
		return // the operator's teardown kills the task, whichever message reaches the agent first
	}
	deadline := time.Unix(0, w.registry.Agent(p.node.id).GetDrainStart()).Add(drainDeadline)
	if !w.now.Before(deadline) {
		a := w.scheduler().App(p.owner)
		mayNotFit := w.scenario.has("waits") || w.scenario.has("mixed") || slices.ContainsFunc(w.serviceIDs, w.mayBeStuck)
		if a == nil || len(a.Constraints) > 0 || mayNotFit ||
			w.healedAt.IsZero() || deadline.Sub(w.healedAt) < drainDeadline*3/4 ||
			!slices.ContainsFunc(w.nodes, func(n *node) bool { return !n.leaving() }) {
			return
		}
	}
	w.checkFloor(p.attempt, nil, func(*attempt) bool { return true })
}

// checkQuarantine checks that the schedulers never quarantine a definition that passed their own validation.
func (w *world) checkQuarantine() {
	for _, p := range w.scheduler().Problems() {
		if m := w.serviceModels[p.ID]; m == nil || !m.injected {
			w.fail("quarantine", "service %s: %s", p.ID, p.Reason)
		}
	}
	for _, p := range w.jobScheduler().Problems() {
		if m := w.jobModels[p.ID]; m == nil || !m.injected {
			w.fail("quarantine", "job %s: %s", p.ID, p.Reason)
		}
	}
}

// A dependencyGate records that a new version of a service must wait until a dependency in the same deployment is ready.
type dependencyGate struct {
	deployment string
	service    *definition.App
	dependency *definition.App
}

// recordGates records the dependencies among the services that a new deployment changes.
func (w *world) recordGates(d *services.Deployment) {
	s := w.scheduler()
	for _, id := range d.Apps() {
		a := s.App(id)
		if a == nil || a.Version != d.Version || !hasAction(d.Steps, id) {
			continue
		}
		if a.VersionInfo.LastConfigChange != a.Version && startsCanaries(d, id) {
			continue // an earlier deployment may have asked for the same canaries
		}
		needs := slices.Clone(a.Dependencies)
		for group := id; group != "/"; {
			group = path.Dir(group)
			properties, _ := s.Group(group)
			needs = append(needs, properties.Dependencies...)
		}
		for _, other := range d.Apps() {
			needed := slices.ContainsFunc(needs, func(n string) bool { return services.Within(other, n) })
			if needed && other != id && s.App(other) != nil && hasAction(d.Steps, other) {
				w.gates = append(w.gates, &dependencyGate{d.ID, a, s.App(other)})
			}
		}
	}
}

func startsCanaries(d *services.Deployment, id string) bool {
	return slices.ContainsFunc(d.Steps, func(step services.Step) bool {
		return slices.ContainsFunc(step.Actions, func(a services.Action) bool { return a.App == id && a.Canary })
	})
}

func (w *world) openGates(deployments []services.Deployment, wereReady map[*attempt]bool) {
	w.gates = slices.DeleteFunc(w.gates, func(g *dependencyGate) bool {
		if !slices.ContainsFunc(deployments, func(d services.Deployment) bool { return d.ID == g.deployment }) {
			return true
		}
		ready := w.countReady(g.dependency.ID, wereReady, func(a *attempt) bool {
			return w.runsConfiguration(a, g.dependency)
		})
		if g.dependency.IsGlobal() { // a deployment leaves nodes behind that are full or out of service
			current := w.scheduler().App(g.dependency.ID)
			return ready > 0 || current == nil || current.Instances == 0
		}
		cutOff := map[string]bool{} // a deployment leaves the indexes on unreachable nodes behind
		for _, a := range w.byOwner[g.dependency.ID] {
			if ready > 0 && a.cutOff {
				cutOff[a.index()] = true
			}
		}
		return g.dependency.Instances <= ready+len(cutOff)
	})
}

func (w *world) checkGates(a *attempt) {
	for _, g := range w.gates {
		if a.owner == g.service.ID && a.version() == g.service.Version {
			w.fail("dependency", "%s starts before its dependency %s is ready", a.owner, g.dependency.ID)
		}
	}
}

// checkServicePorts checks that every service port is assigned, and is unique unless a user asked for a duplicate.
func (w *world) checkServicePorts() {
	holders := map[int]string{}
	for _, id := range w.serviceIDs {
		m := w.serviceModels[id]
		if m.injected {
			continue
		}
		for n, port := range services.ServicePorts(m.stored) {
			switch {
			case port == 0 && n >= len(m.stored.PortDefinitions) || port == 0 && !m.stored.RequirePorts:
				w.fail("service-port", "port %d of %s has no service port", n, id)
			case port == 0 || slices.Contains(m.askedPorts, port):
			case holders[port] != "":
				w.fail("service-port", "%s and %s were both assigned service port %d", holders[port], id, port)
			default:
				holders[port] = id
			}
		}
	}
}

// checkHostPorts checks that the host ports used by a new process were allocated to it, and that no other process uses
// these ports.
func (w *world) checkHostPorts(p *process) {
	for _, other := range p.node.processes {
		if other != p && other.alive() && !p.ports.Sub(other.ports).Equal(p.ports) {
			w.fail("host-port", "%s and %s share ports on %s: %v, %v",
				p.id, other.id, p.node.name, p.ports, other.ports)
		}
	}
	if w.jobModels[p.owner] != nil && (!p.ports.Empty() || p.env["PORTS"] != "") {
		w.fail("host-port", "task %s of a job has ports: %s %v", p.id, p.env["PORTS"], p.ports)
	}
	used := usedHostPorts(p)
	for i, port := range used {
		number, _, _ := strings.Cut(port, "/")
		if slices.Contains(used[:i], port) || !p.ports.Contains(must(resource.Parse("ports:["+number+"-"+number+"]"))) {
			w.fail("host-port", "%s is told to use ports %v but holds %v", p.id, used, p.ports)
		}
	}
}

// usedHostPorts returns a process's host ports, such as "31000/tcp". It reads them from the port mappings. For a
// process on the host network, it reads them from the environment.
func usedHostPorts(p *process) (ports []string) {
	c := cmp.Or(p.executor.GetContainer(), p.tasks[0].info.GetContainer())
	if len(c.GetNetworkInfos()) == 0 && c.GetDocker().GetNetwork() == mesos.ContainerInfo_DockerInfo_HOST {
		return strings.FieldsFunc(p.env["PORTS"], func(r rune) bool { return r == ',' })
	}
	for _, m := range c.GetDocker().GetPortMappings() {
		ports = append(ports, fmt.Sprint(m.GetHostPort(), "/", m.GetProtocol()))
	}
	for _, network := range c.GetNetworkInfos() {
		for _, m := range network.GetPortMappings() {
			ports = append(ports, fmt.Sprint(m.GetHostPort(), "/", m.GetProtocol()))
		}
	}
	return ports
}
