package failures

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"muster/isolate/lib/backoff"
	"muster/node/agent/state"
	"muster/node/api"
	"muster/node/apitypes"
	"muster/node/feature"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/offers/view"
)

const (
	reportPath = apitypes.FailuresPath + "/report"
	maxOutput  = 4 << 10 // bytes of each stream
	maxMessage = 500
	maxAge     = 7 * 24 * time.Hour
)

// Config connects the feature to the daemon. All fields are required, but ACLs may be nil.
type Config struct {
	Terms     *feature.Terms
	Client    feature.Client
	ACLs      *acl.Rules
	View      func(context.Context) (*view.View, error)
	HasLeader func() bool
	// ReadTail returns the end of a local task's stdout or stderr.
	ReadTail func(t *state.Task, stream string, size int) ([]byte, error)
	Log      *slog.Logger
}

// Feature sends this node's failures, and stores those of all nodes while it leads.
type Feature struct {
	cfg      Config
	table    *feature.Table[record]
	queue    chan failure
	perNode  feature.MemberLimit
	allNodes *rate.Limiter
	quota    quota
	deleted  sync.Map // when a user deleted a service, by its ID
}

// record is a stored failure, with the facts that ACLs need after the leader has forgotten the task.
type record struct {
	apitypes.TaskFailure
	User               string `json:"user"`
	FrameworkName      string `json:"framework_name"`
	FrameworkUser      string `json:"framework_user"`
	FrameworkPrincipal string `json:"framework_principal"`
}

// report is a node's message to the leader. It has an age instead of a time, because the node's clock may be wrong.
type report struct {
	apitypes.TaskFailure
	Age time.Duration `json:"age"`
}

// New returns the feature.
func New(cfg Config) *Feature {
	table := feature.NewTable[record](cfg.Terms, "task-failures").Encrypted(feature.Expendable, redactOutput)
	return &Feature{
		cfg: cfg, table: table, queue: make(chan failure, maxQueued),
		perNode: feature.MemberLimit{Interval: 10 * time.Second, Burst: 10}, allNodes: rate.NewLimiter(2, 2*groupQuota),
	}
}

func redactOutput(r *record) {
	r.Stdout, r.Stderr, r.Message = nil, nil, "the output cannot be decrypted"
}

// Routes implements feature.Feature.
func (f *Feature) Routes() []feature.Route {
	return []feature.Route{
		{
			Pattern: "GET " + apitypes.FailuresPath, Handle: feature.JSON(f.serveList),
			Audience: feature.Everyone, Protocol: feature.Services, Forwarders: feature.AnyMember,
		},
		{
			Pattern: "POST " + reportPath, Handle: feature.JSONBody(f.serveReport),
			Audience: feature.Members, Forwarders: feature.AnyMember, AllowConfined: true, Audit: feature.AuditNever,
		},
	}
}

// Gauges implements feature.Feature.
func (*Feature) Gauges(func(string, float64)) {}

// Lead implements feature.Feature. It deletes expired records, and those of removed services.
func (f *Feature) Lead(t *feature.Term) {
	f.deleted.Clear() // another leader may have created the services again
	removed := make(chan struct{}, 1)
	t.OnCommit(func(op *registry.Op) {
		if op.GetStageEntries().GetLast() || slices.ContainsFunc(op.UpdatedEntries(), removesService) {
			backoff.Wake(removed)
		}
	})
	t.Go(func(ctx context.Context) {
		for {
			select {
			case <-ctx.Done():
				return
			case <-removed:
			case <-time.After(time.Hour):
			}
			if err := f.table.Update(ctx, f.pruneOrphans); err != nil {
				f.cfg.Log.Warn("failed to delete the expired output of failed tasks", "err", err)
			}
		}
	})
}

func prune(tx *feature.Tx[record]) error {
	for _, key := range selectEvictions(tx.Encoded(), time.Now()) {
		tx.Delete(key)
	}
	return nil
}

func (f *Feature) serveReport(r *http.Request, in report) (any, error) {
	sender := feature.SenderOf(r)
	if err := f.perNode.Allow(sender.Peer); err != nil {
		return nil, err
	}
	if len(in.Stdout) > maxOutput || len(in.Stderr) > maxOutput || len(in.Message) > 3*maxMessage || in.Age < 0 {
		return nil, fmt.Errorf("%w: the report exceeds its limits", feature.ErrRefused)
	}
	v, err := f.cfg.View(r.Context())
	if err != nil {
		return nil, err
	}
	task, framework := f.findTask(v, in.Framework, in.Task, sender.Peer), findFramework(v, in.Framework)
	if task == nil || framework == nil {
		return nil, feature.Errorf(http.StatusConflict, "the leader knows no task %.200q on this node", in.Task)
	}
	f.cfg.Terms.Read(func(s *registry.State) { in.Node = cmp.Or(s.MemberName(sender.Peer), sender.Name) })
	in.Time = time.Now().Add(-in.Age).UTC()
	stored := record{
		TaskFailure: in.TaskFailure, User: cmp.Or(task.GetUser(), framework.GetUser(), "root"),
		FrameworkName: framework.GetName(), FrameworkUser: framework.GetUser(), FrameworkPrincipal: framework.GetPrincipal(),
	}
	key := keyOf(sender.Peer, stored)
	if err := f.admitWrite(key, time.Now()); err != nil {
		return nil, err
	}
	return struct{}{}, f.table.Update(r.Context(), func(tx *feature.Tx[record]) error {
		if !f.isOrphan(stored) {
			tx.Put(key, stored)
		}
		return prune(tx)
	})
}

// findTask returns a task that runs or ran on a node. The report may arrive before or after the terminal status.
func (f *Feature) findTask(v *view.View, framework, id, peer string) (found *mesos.Task) {
	candidates := append([]*mesos.Task{v.Task(framework, id)}, v.CompletedTasks(framework)...)
	f.cfg.Terms.Read(func(s *registry.State) {
		for _, t := range candidates {
			if t != nil && t.GetTaskId().GetValue() == id && s.Agent(t.GetAgentId().GetValue()).GetPeerId() == peer {
				found = t
			}
		}
	})
	return found
}

func findFramework(v *view.View, id string) *mesos.FrameworkInfo {
	for _, f := range slices.Concat(v.Frameworks(), v.CompletedFrameworks()) {
		if f.GetFrameworkInfo().GetId().GetValue() == id {
			return f.GetFrameworkInfo()
		}
	}
	return nil
}

func (f *Feature) serveList(r *http.Request) (any, error) {
	records, err := f.table.List()
	list, task := []apitypes.TaskFailure{}, r.URL.Query().Get("task")
	for _, stored := range records {
		if task == "" {
			stored.Stdout, stored.Stderr = nil, nil
		}
		if (task == "" || task == stored.Task) && f.mayRead(r, stored) {
			list = append(list, stored.TaskFailure)
		}
	}
	slices.SortFunc(list, func(a, b apitypes.TaskFailure) int { return a.Time.Compare(b.Time) })
	return list, err
}

// mayRead reports whether the caller could have listed the task and read its output on its node.
func (f *Feature) mayRead(r *http.Request, stored record) bool {
	see := api.Config{ACLs: f.cfg.ACLs}.Visibility(r)
	framework := &mesos.FrameworkInfo{
		Name: &stored.FrameworkName, User: &stored.FrameworkUser, Principal: &stored.FrameworkPrincipal,
	}
	task := &mesos.Task{TaskId: &mesos.TaskID{Value: &stored.Task}, User: &stored.User}
	return see.Framework(framework) && see.Task(framework, task) && see.Allows(acl.AccessSandboxes, stored.User)
}
