package simulation

import (
	"container/heap"
	"fmt"
	"io"
	"math/rand/v2"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/jobs"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/storage/transfer"
	"muster/offers"
	"muster/offers/acl"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/replay/describe"
)

var epoch = time.Date(2026, time.March, 28, 23, 58, 0, 0, time.UTC) // an hour before Europe changes to summer time

// These master timeouts are shorter than the defaults, so that they expire during short simulations.
const (
	unreachableAfter = 20 * time.Second // time until a disconnected agent is marked unreachable
	prunedAfter      = time.Minute      // time until the unused record of an agent is deleted
	never            = 1000 * time.Hour // disables heartbeats: the simulation reports broken links itself
)

// maxEvents is the maximum number of events in one simulation. Normal simulations need far fewer, so reaching the limit
// indicates a busy loop.
const maxEvents = 200_000

// A world is a simulated cluster: the leader, the nodes, and the event loop that drives them.
type world struct {
	scenario scenario
	random   *rand.Rand
	trace    io.Writer // nil: no trace
	model
	inputs

	now    time.Time     // the master's and the agents' time; never runs backwards
	skew   time.Duration // offset of the schedulers' clock from now
	events eventQueue
	serial uint64 // source of event sequence numbers, link IDs, call IDs and status UUIDs

	registry   *registry.State
	master     *offers.Master
	term       uint64
	gateway    offers.Link
	replies    map[uint64]func(*protocol.Reply) // by call ID
	shared     []sharedMessage
	frameworks []*framework
	services   *framework
	jobs       *framework
	nodes      []*node
	hosts      map[string]*node // nodes by host name

	project         *projectLeader
	projectElection projectElection
	releases        releaseModel

	moves       map[string]*moveModel // by ID
	worker      *transfer.Worker
	workerTasks *taskRunner

	oracle      *oracle // replaces the model's checks of services; nil without the setting "data"
	snapshots   []*registry.State
	rewinds     rewinds
	archives    []archive
	peers       map[string]string              // by agent ID
	reported    map[string]placement.Histories // in this term, by peer
	inventories []placement.Inventory

	created map[string]*volume // by persistence ID, including destroyed and lost volumes
	copies  []*volume          // those that have had a pass

	groupVolumes placement.GroupVolumes
	groupLines   map[string]*groupLine // by the path that tasks mount

	checkedKeys map[string]bool   // see checkRecord
	upgrading   bool              // the cluster can still be rolled back
	roles       map[string]string // the node roles in the certificates, by peer ID

	knownInstances map[string]bool // the instances with volumes in the last recovered state
	unproven       map[string]bool // persistence IDs; see recordUnprovenVolumes
	surveyed       map[string]bool // the workers that have registered since the last recovery, by peer ID

	userRestores    map[string]bool // the services for which a user has requested a restore
	restoresOnLoss  map[string]bool // the services that have had a definition with onLoss "restore"
	restoreAttempts map[string]bool // the instances for which a restore has begun

	healedAt   time.Time     // when the faults stopped
	startDelay time.Duration // how long new tasks stay in TASK_STARTING
	failNext   string        // phase in which the next task or operation will fail
}

// A violation is a broken invariant.
type violation struct {
	invariant string
	detail    string
}

func (v *violation) Error() string { return v.invariant + ": " + v.detail }

var variableWord = regexp.MustCompile(`\S*[0-9/]\S*`)

// kind returns the start of the violation's message without IDs and numbers. It is used to group similar violations.
func (v *violation) kind() string {
	line, _, _ := strings.Cut(v.Error(), "\n")
	words := strings.Fields(variableWord.ReplaceAllString(line, ""))
	return strings.Join(words[:min(len(words), 14)], " ")
}

// fail aborts the simulation with an invariant violation.
func (w *world) fail(invariant, format string, args ...any) {
	panic(&violation{invariant, fmt.Sprintf("at %v: ", w.now.Sub(epoch)) + fmt.Sprintf(format, args...)})
}

// play runs a scenario, stops all faults, and waits for convergence. It returns the first violation, or nil.
func play(sc scenario, trace io.Writer) (found *violation) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case *violation:
			found = p
		default:
			found = &violation{"panic", fmt.Sprintf("%v\n%s", p, debug.Stack())}
		}
	}()
	w := newWorld(sc, trace)
	defer func() { w.workerTasks.stop() }() // frees the coroutines after a violation too
	for _, s := range sc.steps {
		w.logf("> %v", s)
		operations[s.op].do(w, s)
		if w.oracle != nil {
			w.writeEverywhere()
		}
		if w.upgrading {
			w.checkMigration()
		}
	}
	w.advance(0)
	w.finish()
	w.stopWorker()
	w.checkSharedMessages()
	return nil
}

func newWorld(sc scenario, trace io.Writer) *world {
	w := &world{
		scenario: sc, random: rand.New(rand.NewPCG(sc.seed, 1)), trace: trace,
		now: epoch, registry: registry.NewState(), model: newModel(), hosts: map[string]*node{},
		moves: map[string]*moveModel{}, peers: map[string]string{},
		created: map[string]*volume{}, groupLines: map[string]*groupLine{},
		inputs: newInputs(), upgrading: sc.has("upgrading"), checkedKeys: map[string]bool{}, roles: map[string]string{},
		userRestores: map[string]bool{}, restoresOnLoss: map[string]bool{}, restoreAttempts: map[string]bool{},
		releases: newReleaseModel(),
	}
	if !sc.has("unsecured") {
		must(w, w.registry.Apply(registry.SecureOp()))
	}
	if sc.has("data") {
		w.oracle = newOracle()
	}
	w.services = &framework{w: w, store: services.Store, load: loader(newServiceScheduler, w.handleServiceEvent), observe: w.observeServices}
	w.jobs = &framework{w: w, store: jobs.Store, load: loader(newJobScheduler, func(jobs.Event) {}), observe: w.observeJobs}
	w.frameworks = []*framework{w.services, w.jobs}
	for i := range nodeNames {
		if !sc.has("no-nodes") {
			w.nodes = append(w.nodes, newNode(w, i))
		}
	}
	w.elect()
	w.advance(time.Second)
	return w
}

func (w *world) logf(format string, args ...any) {
	if w.trace != nil {
		fmt.Fprintf(w.trace, "%9.3f "+format+"\n", append([]any{w.now.Sub(epoch).Seconds()}, args...)...)
	}
}

func (w *world) nextSerial() uint64 {
	w.serial++
	return w.serial
}

// wallClock is the time that the schedulers read.
func (w *world) wallClock() time.Time { return w.now.Add(w.skew) }

func (w *world) stepClock(by time.Duration) {
	w.skew += by
	w.clockStepped(by)
}

// runTasksACL lets everyone run tasks as any named user.
var runTasksACL = must(acl.Parse([]byte(`{"run_tasks":[{"principals":{"type":"ANY"},"users":{"type":"ANY"}}]}`)))

// settings returns the part of the master's configuration that a scenario can choose.
func (w *world) settings() (cfg offers.Config) {
	cfg.NoRootSubmissions = w.scenario.has("no-root")
	if w.scenario.has("roles") {
		cfg.Roles = []string{"services", "team", "shop"}
	}
	if w.scenario.has("acl") {
		cfg.ACLs = runTasksACL
	}
	return cfg
}

// elect replaces the leader. All of the old leader's state is lost, except for the registry.
func (w *world) elect() {
	w.stopWorker()
	w.term++
	w.startWorker()
	w.reported, w.inventories = map[string]placement.Histories{}, nil
	w.logf("leader %d is elected", w.term)
	cfg := w.settings()
	w.master = offers.New(offers.Config{
		MasterID: fmt.Sprint("m", w.term), Term: w.term, Elected: w.now, Seed: w.random.Uint64(),
		AllocationInterval: 10 * time.Second, OfferTimeout: time.Minute, HeartbeatInterval: never,
		AgentTimeout: never, ReregisterTimeout: unreachableAfter, ResubscribeTimeout: never,
		AgentAge: prunedAfter, RegistryGCInterval: prunedAfter / 2,
		NoRootSubmissions: cfg.NoRootSubmissions, Roles: cfg.Roles, ACLs: cfg.ACLs, Reclaim: w.scenario.has("reclaim"),
	}, w.registry.Clone())
	w.replies = map[uint64]func(*protocol.Reply){}
	w.gateway = offers.Link(w.nextSerial())
	w.input(offers.Start{})
	w.input(offers.GatewayConnected{Link: w.gateway})
	for _, n := range w.nodes {
		n.disconnected()
	}
	w.resetSharedState()
	w.leadProject()
	for _, f := range w.frameworks {
		f.restart()
	}
	w.groupVolumes.OnUsers, w.groupVolumes.OnHomes = w.services.wake, w.jobs.wake
	w.checkQuarantine()
}

// input passes an input to the master and dispatches the resulting effects. Follow-up work is scheduled as later
// events, so input is never called recursively.
func (w *world) input(in offers.Input) {
	if w.trace != nil {
		w.traceInput(in)
	}
	for _, e := range w.master.Step(w.now, in) {
		if w.trace != nil {
			w.traceEffect(e)
		}
		switch e := e.(type) {
		case offers.ToAgent:
			if n := w.nodeOnLink(e.Link); n != nil {
				if id := e.Message.GetRegistered().GetAgentId().GetValue(); id != "" && !slices.Contains(n.ids, id) {
					n.ids, w.peers[id] = append(n.ids, id), n.peer()
				}
				n.checkPool(e.Message.GetRunTask())
				n.transmit(func() { n.receive(e.Message) })
			}
		case offers.Disconnect:
			if n := w.nodeOnLink(e.Link); n != nil {
				n.transmit(n.disconnected)
			}
		case offers.ToGateway:
			w.inTerm(0, func() { w.receive(e.Message) })
		case offers.Propose:
			w.inTerm(0, func() {
				err := w.registry.Apply(e.Op)
				if gone := e.Op.GetMarkAgentGone(); gone != nil && err == nil {
					w.agentGone(gone.GetAgentId().GetValue())
				}
				w.input(offers.Committed{Op: e.Op, Err: err})
			})
		}
	}
}

func (w *world) nodeOnLink(link offers.Link) *node {
	for _, n := range w.nodes {
		if n.link == link {
			return n
		}
	}
	return nil
}

// receive routes a message for the leader's own gateway.
func (w *world) receive(m *protocol.MasterToGateway) {
	if r := m.GetReply(); r != nil {
		if done := w.replies[r.GetCallId()]; done != nil {
			delete(w.replies, r.GetCallId())
			done(r)
		}
	}
	for _, f := range w.frameworks {
		if e := m.GetEvent(); e != nil && e.GetSessionId() == f.session {
			f.receive(e.GetEvent())
		}
		if c := m.GetClosed(); c != nil && c.GetSessionId() == f.session {
			f.sessionEnded()
		}
	}
}

func (w *world) fromGateway(m *protocol.GatewayToMaster) {
	w.input(offers.FromGateway{Link: w.gateway, Message: m})
}

// expectReply returns a new call ID, and registers the optional callback done to handle the reply to that call.
func (w *world) expectReply(done func(*protocol.Reply)) *uint64 {
	id := w.nextSerial()
	if done != nil {
		w.replies[id] = done
	}
	return &id
}

var messages = describe.Messages{Since: epoch}

func (w *world) traceInput(in offers.Input) {
	switch in := in.(type) {
	case offers.FromAgent:
		w.logf("%s", messages.FromAgent(uint64(in.Link), in.Message))
	case offers.FromGateway:
		w.logf("%s", messages.FromGateway(uint64(in.Link), in.Message))
	}
}

func (w *world) traceEffect(e offers.Effect) {
	switch e := e.(type) {
	case offers.ToAgent:
		w.logf("%s", messages.ToAgent(uint64(e.Link), e.Message))
	case offers.ToGateway:
		w.logf("%s", messages.ToGateway(uint64(e.Link), e.Message))
	case offers.Propose:
		w.logf("%s", messages.Propose(e.Op))
	}
}

// after schedules an event. Events at the same time run in the order in which they were scheduled.
func (w *world) after(d time.Duration, do func()) {
	heap.Push(&w.events, &event{w.now.Sub(epoch) + d, w.nextSerial(), do})
}

// inTerm schedules an event that is dropped if the leader changes first.
func (w *world) inTerm(d time.Duration, do func()) {
	term := w.term
	w.after(d, func() {
		if w.term == term {
			do()
		}
	})
}

// advance moves the simulated clock forward by d, running all events and master ticks that are due.
func (w *world) advance(d time.Duration) {
	end := w.now.Add(d)
	for range maxEvents {
		next, tick := end.Add(1), false
		if len(w.events) > 0 {
			next = epoch.Add(w.events[0].at)
		}
		if next.After(w.now) { // the master ticks after all other events with the same time
			if due := w.master.Deadline(); !due.IsZero() && due.Before(next) {
				next, tick = due, true
			}
		}
		if next.After(end) {
			w.now = end
			return
		}
		if next.After(w.now) {
			w.now = next
		}
		if tick {
			w.input(offers.Tick{})
		} else {
			heap.Pop(&w.events).(*event).do()
		}
	}
	w.fail("busy-loop", "%d events did not advance the time to %v", maxEvents, end.Sub(epoch))
}

type event struct {
	at     time.Duration // time since epoch
	serial uint64
	do     func()
}

type eventQueue []*event

func (q eventQueue) Len() int      { return len(q) }
func (q eventQueue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *eventQueue) Push(e any)   { *q = append(*q, e.(*event)) }

func (q eventQueue) Less(i, j int) bool {
	return q[i].at < q[j].at || q[i].at == q[j].at && q[i].serial < q[j].serial
}

func (q *eventQueue) Pop() any {
	last := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return last
}
