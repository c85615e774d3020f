package services

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/frameworks/app"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/resource"
)

// Refusal is why a service started nothing on an agent that was offered.
type Refusal struct {
	Agent  string
	Host   string
	Reason string // as Marathon names it
	Text   string
	Time   time.Time
	Never  bool // nor could any other, were they empty
}

// Why an offer does not do.
const (
	UnfulfilledRole       = "UnfulfilledRole"
	UnfulfilledConstraint = "UnfulfilledConstraint"
	InsufficientCPUs      = "InsufficientCpus"
	InsufficientMemory    = "InsufficientMemory"
	InsufficientDisk      = "InsufficientDisk"
	InsufficientGPUs      = "InsufficientGpus"
	InsufficientPorts     = "InsufficientPorts"
)

// Reasons in the order in which they are tested; Marathon's others do not occur.
var Reasons = []string{
	UnfulfilledRole, UnfulfilledConstraint, "NoCorrespondingReservationFound", "AgentMaintenance",
	InsufficientCPUs, InsufficientMemory, InsufficientDisk, InsufficientGPUs, InsufficientPorts, "DeclinedScarceResources",
}

// node is an agent as it was offered last.
type node struct {
	host, region, zone string
	attributes         map[string]string
}

func nodeOf(o *mesos.Offer) *node {
	n := &node{host: o.GetHostname(), attributes: map[string]string{}}
	d := o.GetDomain().GetFaultDomain()
	n.region, n.zone = d.GetRegion().GetName(), d.GetZone().GetName()
	for _, a := range o.GetAttributes() {
		n.attributes[a.GetName()] = attributeText(a)
	}
	return n
}

// offer is one that is being used up.
type offer struct {
	*mesos.Offer
	at         int // among those that came with it
	node       *node
	left       resource.Set
	held       map[string][]*mesos.Resource // reserved for instances, by their IDs
	operations []*mesos.Offer_Operation     // before the tasks are launched
	tasks      []*mesos.TaskInfo
}

// place starts what is to start on offers, evenly, and declines what is left.
func (s *Scheduler) place(now time.Time, list []*mesos.Offer) {
	offers := make([]*offer, 0, len(list))
	for at, o := range list {
		free, held := separate(o.GetResources())
		left, err := resource.FromProto(free)
		if err != nil {
			left = resource.Set{} // declined as if it were empty
		}
		of := &offer{Offer: o, at: at, node: nodeOf(o), left: left.NonRevocable(), held: held}
		s.agents[o.GetAgentId().GetValue()] = of.node
		offers = append(offers, of)
	}
	waiting := slices.SortedFunc(maps.Values(s.starting), func(a, b *Service) int {
		return cmp.Or(a.since.Compare(b.since), cmp.Compare(a.id, b.id))
	})
	roomy := slices.SortedFunc(slices.Values(offers), (*offer).compareRoom)
	for _, sv := range waiting {
		sv.tally = tally{}
		for anew := s.wake(now, sv, offers); anew > 0 && s.startOne(now, sv, roomy, max(leastRefusals, mostRefusals/len(waiting))); anew-- {
			sv.starts--
		}
		sv.tally = tally{}
		s.changed[sv.id] = true
	}
	s.free(offers)
	var unused []*mesos.OfferID
	for _, o := range offers {
		if len(o.tasks)+len(o.operations) == 0 {
			unused = append(unused, o.GetId())
		} else {
			s.answer(o)
		}
	}
	if len(unused) > 0 {
		s.decline(unused)
	}
}

// answer accepts an offer with what is to start on it, or declines it.
func (s *Scheduler) answer(o *offer) {
	ids := []*mesos.OfferID{o.GetId()}
	if len(o.tasks) > 0 {
		o.operations = append(o.operations, &mesos.Offer_Operation{
			Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: &mesos.Offer_Operation_Launch{TaskInfos: o.tasks},
		})
	}
	if len(o.operations) == 0 {
		s.decline(ids)
		return
	}
	s.call(&scheduler.Call{Type: scheduler.Call_ACCEPT.Enum(), Accept: &scheduler.Call_Accept{OfferIds: ids, Filters: again(), Operations: o.operations}})
}

func (s *Scheduler) decline(ids []*mesos.OfferID) {
	s.call(&scheduler.Call{Type: scheduler.Call_DECLINE.Enum(), Decline: &scheduler.Call_Decline{OfferIds: ids, Filters: again()}})
}

// again is when what is not used may be offered next.
func again() *mesos.Filters { return &mesos.Filters{RefuseSeconds: proto.Float64(5)} }

// Of offers that do not do it is remembered why, as far as memory allows: so many in all, but some for each service.
const (
	mostRefusals  = 10_000
	leastRefusals = 10
)

// compareRoom: those where most is left come first.
func (o *offer) compareRoom(p *offer) int {
	return cmp.Or(cmp.Compare(p.left.Scalar("cpus"), o.left.Scalar("cpus")), cmp.Compare(o.at, p.at))
}

// startOne starts an instance on the offer where the service has fewest, and of those where most is left: that is the
// order of the offers. It remembers why some of the others do not do.
func (s *Scheduler) startOne(now time.Time, sv *Service, roomy []*offer, refusals int) bool {
	here, needed := sv.tally.of(sv).here, needs(sv.Active, true)
	cpus, mem := needed[0].milli, needed[1].milli
	best, fewest := -1, 0
	for at, o := range roomy {
		if refusals <= 0 && o.left.Scalar("cpus") < cpus {
			break // as all that follow
		}
		agent := o.GetAgentId().GetValue()
		if best >= 0 && here[agent] >= fewest || refusals <= 0 && o.left.Scalar("mem") < mem {
			continue
		}
		if r := s.refuse(sv, o); r.Reason != "" {
			if _, told := sv.refusals[agent]; refusals > 0 && (!told || r.Reason != UnfulfilledRole) { // it is offered to each role in turn
				r.Agent, r.Host, r.Time = agent, o.node.host, now
				sv.refusals[agent] = r
				refusals--
			}
			continue
		}
		if best, fewest = at, here[agent]; fewest <= sv.tally.least {
			break
		}
	}
	if best < 0 {
		return false
	}
	o := roomy[best]
	delete(sv.refusals, o.GetAgentId().GetValue())
	s.launch(now, sv, o)
	sv.tally.add(sv, o, fewest)
	after, _ := slices.BinarySearchFunc(roomy[best+1:], o, (*offer).compareRoom)
	copy(roomy[best:], roomy[best+1:best+1+after])
	roomy[best+after] = o
	return true
}

// refuse says why an offer does not do for a service; no Reason: it does.
func (s *Scheduler) refuse(sv *Service, o *offer) Refusal {
	a := sv.Active
	if role := o.GetAllocationInfo().GetRole(); role != a.Role {
		return Refusal{Reason: UnfulfilledRole, Text: "it is offered to the role " + role}
	}
	for _, c := range a.Constraints {
		if why := s.unfulfilled(sv, c, o.node); why != "" {
			return Refusal{Reason: UnfulfilledConstraint, Text: why}
		}
	}
	for _, n := range needs(a, true) {
		if _, short := take(o.left, a, n.name, n.milli); short != "" {
			return Refusal{Reason: n.reason, Text: short}
		}
	}
	if _, _, short := disks(o.left, a); short != "" {
		return Refusal{Reason: InsufficientDisk, Text: short}
	}
	if _, short := pickPorts(o.left, a, nil); short != "" {
		return Refusal{Reason: InsufficientPorts, Text: short}
	}
	return Refusal{}
}

type need struct {
	name, reason string
	milli        int64
}

// needs are what an instance takes, CPUs first, with or without the room of its persistent volumes.
func needs(a *app.App, volumes bool) []need {
	cpus, mem, disk := a.CPUs, a.Mem, a.Disk
	if r := a.ExecutorResources; a.Custom() {
		cpus, mem, disk = cpus+r.CPUs, mem+r.Mem, disk+r.Disk
	}
	for _, v := range persistent(a) {
		if volumes && v.root() {
			disk += v.Size
		}
	}
	return []need{
		{"cpus", InsufficientCPUs, milli(cpus)}, {"mem", InsufficientMemory, milli(mem)},
		{"disk", InsufficientDisk, milli(disk)}, {"gpus", InsufficientGPUs, milli(a.GPUs)},
	}
}

// launch starts an instance on an offer that does for it.
func (s *Scheduler) launch(now time.Time, sv *Service, o *offer) {
	a := sv.Active
	ports, _ := pickPorts(o.left, a, rand.New(s.random))
	var uses resource.Set
	for _, n := range needs(a, false) {
		part, _ := take(o.left, a, n.name, n.milli)
		uses = uses.Add(part)
	}
	at := portsOf(o.left, ports)
	o.left = o.left.Sub(uses).Sub(at)
	i := &Instance{
		Service: sv.id, Task: s.taskOf(sv.id), Agent: o.GetAgentId().GetValue(), Host: o.node.host, Region: o.node.region, Zone: o.node.zone, Role: a.Role,
		At: o.node.values(a.Constraints), Version: a.Version, Config: a.VersionInfo.LastConfigChange, Ports: ports,
		State: mesos.TaskState_TASK_STAGING.String(), Staged: now,
	}
	i.Members = membersOf(a, i)
	s.enlist(sv, i)
	held := uses.Proto()
	if a.Resident() {
		chosen, used, _ := disks(o.left, a)
		o.left = o.left.Sub(used)
		held = reserve(a, i, o, uses, chosen)
	}
	s.storeInstance(i)
	o.start(a, i, held, at)
}

// start has the offer's agent run an instance, on what it holds but for its ports.
func (o *offer) start(a *app.App, i *Instance, held []*mesos.Resource, ports resource.Set) {
	if a.Pod != nil {
		o.operations = append(o.operations, podLaunch(a, i, held, ports))
		return
	}
	t := taskInfo(a, i, ports)
	t.Resources = slices.Concat(held, t.Resources)
	if a.Custom() {
		giveExecutor(a, t)
	}
	o.tasks = append(o.tasks, t)
}
