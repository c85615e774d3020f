package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/node/agent/apicontainer"
	"muster/node/agent/checkpoint"
	"muster/node/agent/checks"
	"muster/node/agent/inventory"
	"muster/node/agent/leader"
	"muster/node/agent/limitation"
	"muster/node/agent/loop"
	"muster/node/agent/machine"
	"muster/node/agent/operations"
	"muster/node/agent/outputs"
	"muster/node/agent/sandbox"
	"muster/node/agent/spec"
	"muster/node/agent/state"
	"muster/node/agent/supervise"
	"muster/node/agent/volume"
	"muster/node/agent/workload"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/resource"
)

var (
	// ErrStaleTerm: the message is of a leader that was deposed; its link must be dropped.
	ErrStaleTerm = errors.New("stale term")
	// ErrStopped: the agent no longer runs.
	ErrStopped = loop.ErrStopped
)

// Agent runs the tasks of one node. The goroutine in Run owns all state below
// "owned by Run"; everybody else, timers and finished jobs too, posts a func to
// it. It never waits: whatever may take time is a job in a pool or a record in
// the journal, and comes back as another input.
type Agent struct {
	apicontainer.Calls // on containers

	cfg         Config
	driver      isolate.Driver
	log         *slog.Logger
	journal     *checkpoint.Journal
	attributes  []*mesos.Attribute
	boot        string
	incarnation string
	started     time.Time
	published   *state.Published
	counts      state.Counters
	sandboxes   *sandbox.Sandboxes
	volumes     *volume.Store

	frozen checks.Frozen

	// What this node learned of its predictions, for the leader, and what the leader says of all
	// others: nil until there is something.
	lessons, others atomic.Pointer[protocol.Lessons]

	loop       *loop.Loop
	ctx        context.Context // of jobs: ends with Run
	supervisor *supervise.Supervisor
	term       atomic.Uint64 // the highest heard of
	loaded     *checkpoint.State

	// Owned by Run.
	work          *workload.Workload
	savedTerm     uint64
	link          *leader.Link
	waiting       []*workload.Task // wait for the resources of removed frameworks, or for their volumes
	inventory     *inventory.Inventory
	containers    *apicontainer.Containers
	collector     *sandbox.Collector // of sandboxes
	outputWatcher *outputs.Watcher
	watcher       *limitation.Watcher // of disk and ports
	operations    *operations.Queue
	disks         *loop.Pool // for volumes
	prober        *checks.Prober
	full          bool   // the disk: no task can start
	unwritable    error  // why the journal takes nothing; nil: it does
	dead          bool   // it has not for long, and room is not what it lacks: see tellUnwritten
	draining      *drain // nil: it takes up tasks
	purging       bool   // marked gone: ends all tasks, then forgets the agent's ID

	watchingVolumes bool // see watchVolumes
}

// New reads what an earlier agent left in cfg.Dir and returns one that carries
// on from there once it runs. meter and log may be nil.
func New(cfg Config, driver isolate.Driver, meter supervise.Meter, uplink leader.Uplink, log *slog.Logger) (*Agent, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	if err := os.MkdirAll(cfg.Dir, 0o755); err != nil {
		return nil, fmt.Errorf("agent: work directory: %w", err)
	}
	a := &Agent{
		cfg: cfg, driver: driver, log: log,
		incarnation: uuid.NewString(), started: time.Now(),
		loop: loop.New(),
	}
	lookup := cfg.lookup
	if !*cfg.SwitchUser {
		lookup = nil
	}
	a.sandboxes = sandbox.New(cfg.Dir, lookup, cfg.Disk, log)
	a.collector = sandbox.NewCollector(a.loop, a.sandboxes, cfg.GC, a.directories, log)
	a.outputWatcher = outputs.NewWatcher(a.loop, a.outputs, log)
	a.ctx, a.disks = a.loop.Context(), a.loop.NewPool(1, 0, nil)
	a.link = leader.New(a.loop, uplink, cfg.RetryMin, cfg.RetryMax, &a.counts, log)
	a.supervisor = supervise.New(a.loop, driver, meter, cfg.Concurrency, a.makeRoom, &a.counts, log)
	a.prober = checks.NewProber(a.loop, cfg.Concurrency, &a.frozen, log)
	own, err := machine.Resources(cfg.Resources, cfg.Dir, cfg.CPUs)
	if err != nil {
		return nil, err
	}
	if a.attributes, err = machine.Attributes(cfg.Attributes); err != nil {
		return nil, err
	}
	if a.boot, err = cfg.bootID(); err != nil {
		return nil, fmt.Errorf("agent: boot ID: %w", err)
	}
	if err := a.load(own); err != nil {
		return nil, err
	}
	return a, nil
}

// load opens the journal. own are the resources that the agent is set to have.
func (a *Agent) load(own resource.Set) error {
	journal, saved, err := checkpoint.Open(checkpoint.Config{
		Dir: filepath.Join(a.cfg.Dir, "checkpoint"), Keep: a.cfg.Completed, Wrap: a.cfg.Wrap,
		Changed: func() { a.loop.Post(a.judgeDisk) },
	}, a.log)
	if err != nil {
		return fmt.Errorf("agent: %w", err)
	}
	a.journal, a.loaded = journal, saved
	own = machine.Steady(own, a.cfg.Resources, saved.Made)
	settled, err := machine.WithOperations(own, saved.Made)
	if err != nil {
		return errors.Join(err, journal.Close())
	}
	if a.volumes, err = a.openVolumes(own, saved); err != nil {
		return errors.Join(fmt.Errorf("agent: %w", err), journal.Close())
	}
	a.supervisor.VerifyVolumes = a.volumes.Verify
	a.inventory = inventory.New(own, settled)
	a.watcher = &limitation.Watcher{
		Dir: a.cfg.Dir, Disk: a.cfg.Disk, Ports: a.cfg.Ports, Offered: own.Ranges("ports"), Patience: 2 * a.cfg.GC.Interval,
		Containers: excesses{a}, Loop: a.loop, Log: a.log,
	}
	a.work = workload.New(workload.Config{
		Host: spec.Host{
			Endpoint: a.cfg.Local, NativeLibrary: a.cfg.NativeLibrary,
			SwitchUser: *a.cfg.SwitchUser, Variables: a.cfg.Variables,
		},
		IP: a.cfg.TaskIP, Hidden: volume.Disks(a.cfg.Dir, own),
		ShutdownGrace: a.cfg.ShutdownGrace, Recovery: a.cfg.Recovery, Reregistration: a.cfg.Reregistration,
	})
	a.work.AgentID = saved.Agent.GetAgentId().GetValue()
	a.savedTerm = saved.Agent.GetTerm()
	a.term.Store(a.savedTerm)
	a.published = state.NewPublished(a.cfg.Completed, a.info())
	a.containers = apicontainer.New(apicontainer.Config{
		Loop: a.loop, Supervisor: a.supervisor, Driver: a.driver, Journal: journal, Published: a.published, Sandboxes: a.sandboxes, Collector: a.collector,
		Outputs: a.outputWatcher, Logs: a.cfg.Logs, Host: a.work.Host, Hidden: a.work.Hidden, Remembered: a.cfg.Completed, Log: a.log, Find: a.place,
	})
	a.Calls = a.containers.Calls()
	a.operations = operations.New(operations.Config{
		Loop: a.loop, Disks: a.disks, Journal: journal, Inventory: a.inventory, Link: a.link, Published: a.published, Counts: &a.counts, Log: a.log, Work: a.cfg.Dir,
		Volumes: a.volumes,
		Changed: func() {
			a.watchVolumes()
			a.publishLink()
			a.admitWaiting()
		},
	})
	a.restore(saved) // executors of an earlier agent may call before Run
	return nil
}

// Inherits says, before Run, whether an earlier agent has left tasks or executors that the
// leader is to hear of.
func (a *Agent) Inherits() bool { return len(a.work.Frameworks) > 0 }

// Run carries on with the tasks of earlier agents and then does what it is told
// until ctx ends. Tasks run on after it; a new Agent finds them.
func (a *Agent) Run(ctx context.Context) error {
	writing, stopWriting := context.WithCancel(context.WithoutCancel(ctx))
	written := make(chan error, 1)
	go func() { written <- a.journal.Run(writing) }()

	a.recover()
	a.watcher.Run()
	a.watchVolumes()
	a.collector.Schedule()
	a.loop.Run(ctx)
	stopWriting()
	return <-written
}

// Connected tells of a new link to the leader of term.
func (a *Agent) Connected(term uint64) {
	if err := a.fence(term); err != nil {
		a.log.Warn("leader of a past term ignored", "term", term, "err", err)
		return
	}
	a.loop.Post(a.connected)
}

// Disconnected tells that the link is gone.
func (a *Agent) Disconnected() { a.loop.Post(a.disconnected) }

// Receive takes a message of the leader. An error means that the link must be
// dropped: ErrStaleTerm if a later leader was heard of, ErrStopped. A message is of its
// link's term: one of a later term would shut out every leader before that.
func (a *Agent) Receive(m *protocol.MasterToAgent) error {
	if seen := a.term.Load(); m.GetTerm() > seen {
		return fmt.Errorf("agent: a message of term %d in term %d", m.GetTerm(), seen)
	}
	if err := a.fence(m.GetTerm()); err != nil {
		return err
	}
	if !a.loop.Post(func() { a.handle(m) }) {
		return ErrStopped
	}
	return nil
}

// handle does what the leader says.
func (a *Agent) handle(m *protocol.MasterToAgent) {
	a.saveTerm()
	switch m := m.GetMessage().(type) {
	case *protocol.MasterToAgent_Registered:
		a.registered(m.Registered)
	case *protocol.MasterToAgent_Refused:
		a.refused(m.Refused)
	case *protocol.MasterToAgent_RunTask:
		a.runTasks(m.RunTask)
	case *protocol.MasterToAgent_KillTask:
		a.killTask(m.KillTask)
	case *protocol.MasterToAgent_Acknowledge:
		a.acknowledge(m.Acknowledge)
	case *protocol.MasterToAgent_ShutdownFramework:
		a.shutdownFramework(m.ShutdownFramework.GetFrameworkId().GetValue())
	case *protocol.MasterToAgent_UpdateFramework:
		a.updateFramework(m.UpdateFramework.GetFramework())
	case *protocol.MasterToAgent_Reconcile:
		a.reconcile(m.Reconcile.GetTasks())
	case *protocol.MasterToAgent_ApplyOperation:
		a.operations.Apply(m.ApplyOperation, a.work.AgentID, a.purging)
	case *protocol.MasterToAgent_AcknowledgeOperation:
		a.operations.Acknowledge(m.AcknowledgeOperation)
	case *protocol.MasterToAgent_ReconcileOperations:
		a.operations.Reconcile(m.ReconcileOperations.GetOperationUuids())
	case *protocol.MasterToAgent_ShutdownExecutor:
		a.shutdownExecutor(m.ShutdownExecutor)
	case *protocol.MasterToAgent_Drain:
		a.drain(m.Drain.GetConfig())
	case *protocol.MasterToAgent_FrameworkMessage:
		a.frameworkMessage(m.FrameworkMessage)
	case *protocol.MasterToAgent_Heartbeat:
		a.others.Store(m.Heartbeat.GetMarginOffsets())
	default:
		a.log.Warn("unknown message of the leader ignored", "type", fmt.Sprintf("%T", m))
	}
}

func (a *Agent) saveAgent() {
	a.savedTerm = a.term.Load()
	r := &checkpoint.Agent{Term: &a.savedTerm, BootId: &a.boot}
	term := a.savedTerm
	r.Term = &term
	if a.work.AgentID != "" {
		id := a.work.AgentID
		r.AgentId = &mesos.AgentID{Value: &id}
	}
	if a.draining != nil {
		r.Drain, r.DrainStartNanoseconds = a.draining.config, proto.Int64(a.draining.began.UnixNano())
	}
	a.journal.Append(nil, &checkpoint.Record{Record: &checkpoint.Record_Agent{Agent: r}})
}
