package events

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/feature"
	"muster/node/users"
	"muster/node/users/audit"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/registry"
)

// batchInterval is the minimum time between two writes.
const batchInterval = time.Second

// Config connects the feature to the daemon. All fields are required.
type Config struct {
	Self  string // this node's peer ID
	Terms *feature.Terms
	Store *audit.Log
	// FlushRequests delivers this node's audit records to the leader.
	FlushRequests func(context.Context) error

	ACLs *acl.Rules
	// SeesCluster reports whether the caller may view all frameworks and tasks.
	SeesCluster func(*http.Request) bool

	Voters        func() []string        // peer IDs
	VotersChanged func() <-chan struct{} // the channel is closed when they may have changed
	Log           *slog.Logger
}

// Feature records and serves events while this node leads.
type Feature struct {
	cfg      Config
	names    *names
	timeline *timeline
	wake     chan struct{}

	mu    sync.Mutex
	queue queue
}

// New returns the feature.
func New(cfg Config) *Feature {
	n := &names{terms: cfg.Terms}
	return &Feature{cfg: cfg, names: n, timeline: newTimeline(cfg.Terms, n), wake: make(chan struct{}, 1)}
}

// Gauges implements feature.Feature.
func (f *Feature) Gauges(emit func(string, float64)) {
	f.mu.Lock()
	dropped := f.queue.dropped
	f.mu.Unlock()
	emit("audit/events_dropped", float64(dropped))
}

// NamesIn returns the value of Record.Names for a request. Only the leader may call it.
func (f *Feature) NamesIn(r audit.Record) string { return f.names.in(r).Encode() }

// Record queues an event. It does not block. Only the leader may call it.
func (f *Feature) Record(r Report) {
	f.mu.Lock()
	f.queue.add(time.Now(), r)
	f.mu.Unlock()
	backoff.Wake(f.wake)
}

// Lead implements feature.Feature.
func (f *Feature) Lead(t *feature.Term) {
	f.mu.Lock()
	f.queue = queue{dropped: f.queue.dropped}
	f.mu.Unlock()
	f.names.load()
	f.timeline.invalidate()

	f.recordNode(cmp.Or(f.names.ofPeer(f.cfg.Self), f.cfg.Self), "became the leader")
	t.OnCommit(f.observeCommit)
	t.Go(f.storeEvents)
	t.Go(f.watchVoters)
}

func (f *Feature) recordNode(name, message string) {
	f.Record(Report{Kind: Node, Subject: name, Topic: message, Message: message})
}

func (f *Feature) observeCommit(op *registry.Op) {
	if op.GetStageEntries().GetLast() || slices.ContainsFunc(op.UpdatedEntries(), isInTimeline) {
		f.timeline.invalidate()
	}
	if m := op.GetAdmitMember(); m != nil {
		if name := cmp.Or(m.GetName(), m.GetPeerId()); f.names.addMember(m.GetPeerId(), name) {
			f.recordNode(name, "joined the cluster")
		}
	}
	if m := op.GetRemoveMember(); m != nil && f.names.removeMember(m.GetPeerId()) {
		f.recordNode(f.names.ofPeer(m.GetPeerId()), "left the cluster")
	}
	if a := op.GetMarkAgentDrained(); a != nil {
		f.recordNode(f.names.ofAgent(a.GetAgentId().GetValue()), "finished draining")
	}
	if op.GetRetireAuthority() != nil {
		f.Record(Report{Kind: Cluster, Message: "finished the rotation of the CA"})
	}
	if admitted := cmp.Or(op.GetAdmitFramework(), op.GetAdmitGroupFramework()); admitted != nil {
		info := admitted.GetFramework()
		f.recordFramework(info, f.authorOf(info), "registered")
	}
	if removed := op.GetRemoveFramework(); removed != nil {
		f.recordFramework(f.names.framework(removed.GetFrameworkId().GetValue()), "", "was removed")
	}
}

// authorOf returns the user that runs a framework, or "" if its principal is not a user.
func (f *Feature) authorOf(info *mesos.FrameworkInfo) string {
	if _, isUser := f.cfg.ACLs.Grant(info.GetPrincipal()); !isUser {
		return ""
	}
	return users.PersonOf(info.GetPrincipal())
}

func (f *Feature) recordFramework(info *mesos.FrameworkInfo, user, message string) {
	if info != nil && info.GetPrincipal() != acl.BuiltInPrincipal {
		f.Record(Report{
			Kind: Framework, Subject: info.GetName(), Group: acl.GroupOf(info), User: user,
			Topic: message, Message: message,
		})
	}
}

// watchVoters records the changes of the voters during a term.
func (f *Feature) watchVoters(ctx context.Context) {
	var before []string
	for {
		changed := f.cfg.VotersChanged()
		if voters := f.cfg.Voters(); slices.Contains(voters, f.cfg.Self) { // or this term is not announced yet
			if before != nil {
				f.recordMissing(voters, before, "became a voter")
				f.recordMissing(before, voters, "is no longer a voter")
			}
			before = voters
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

// recordMissing records a message for each of the peers that is not among others.
func (f *Feature) recordMissing(peers, others []string, message string) {
	for _, peer := range peers {
		if !slices.Contains(others, peer) {
			f.recordNode(cmp.Or(f.names.ofPeer(peer), peer), message)
		}
	}
}

// storeEvents commits the queued events until the term ends.
func (f *Feature) storeEvents(ctx context.Context) {
	defer f.timeline.invalidate() // the requests that wait for events must move to the next leader
	for {
		f.mu.Lock()
		next := f.queue.summarize(time.Now())
		batch := f.queue.batch()
		f.mu.Unlock()

		if len(batch) > 0 {
			f.storeBatch(ctx, batch)
		}
		if !backoff.Sleep(ctx, batchInterval) { // also limits how often a crash loop causes a call of summarize
			return
		}
		if len(batch) == 0 {
			f.awaitWork(ctx, next)
		}
	}
}

func (f *Feature) storeBatch(ctx context.Context, batch []audit.Record) {
	if err := f.cfg.Store.AppendEvents(ctx, batch); err != nil {
		f.cfg.Log.Debug("failed to store events", "err", err) // the batch stays queued
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.queue.remove(batch)
}

// awaitWork waits for a report, or until a deadline that may be zero.
func (f *Feature) awaitWork(ctx context.Context, deadline time.Time) {
	var due <-chan time.Time
	if !deadline.IsZero() {
		due = time.After(time.Until(deadline))
	}
	select {
	case <-ctx.Done():
	case <-f.wake:
	case <-due:
	}
}
