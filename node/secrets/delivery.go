package secrets

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/isolate/lib/backoff"
	"muster/isolate/secret"
	"muster/node/feature"
	"muster/node/link"
	"muster/node/secrets/catalog"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
)

const (
	redeemPath    = "/muster/v1/secrets-redeem"
	fetchTimeout  = 2 * time.Minute  // how long a starting task waits for a leader that delivers its secrets
	maxFetchDelay = 10 * time.Second // between attempts
)

// AgentPort is the master's port for agents.
type AgentPort = link.Acceptor[*protocol.AgentToMaster, *protocol.MasterToAgent]

type agentSender = link.Sender[*protocol.MasterToAgent]

// WithGrants returns a port that adds grants to the launches that the master sends. The master and its recordings
// therefore never see a grant.
func (s *Store) WithGrants(port AgentPort) AgentPort { return grantingPort{port, s} }

type grantingPort struct {
	AgentPort
	store *Store
}

func (p grantingPort) Open(peer string, down agentSender) (uint64, link.Receiver[*protocol.AgentToMaster], error) {
	return p.AgentPort.Open(peer, grantingSender{down, p.store, peer})
}

type grantingSender struct {
	agentSender
	store *Store
	peer  string
}

func (s grantingSender) Send(m *protocol.MasterToAgent) error {
	if run := m.GetRunTask(); run != nil {
		// Identify the built-in schedulers by their IDs, because a principal is not verified without authentication.
		builtIn := s.store.cfg.Consumers().IsBuiltIn(run.GetFramework().GetId().GetValue())
		l := Launch{Peer: s.peer, BuiltIn: builtIn}
		s.store.cfg.Terms.Read(func(state *registry.State) { l.Secured = state.Secured() })
		if granted := s.store.Grant(l, run); granted != run {
			m = &protocol.MasterToAgent{Term: m.Term, Message: &protocol.MasterToAgent_RunTask{RunTask: granted}}
		}
	}
	return s.agentSender.Send(m)
}

// redeemed is the leader's response to a grant. Denied is final, whereas a failed request is retried.
type redeemed struct {
	Files  catalog.Content `json:"files,omitempty"`
	Denied string          `json:"denied,omitempty"`
}

// serveRedeem serves a confined node only while the grant's task or executor is placed on it.
func (f *Feature) serveRedeem(r *http.Request, g secret.Grant) (any, error) {
	peer := feature.SenderOf(r).Peer
	switch p := f.node.Placement(r.Context(), peer); {
	case !p.Confined:
	case p.Agent == "":
		return nil, feature.Errorf(http.StatusServiceUnavailable, "the node's agent is not registered with this leader")
	case holderOf(g) == "" && p.AllowsOlderGrants:
	case !slices.Contains(p.Work, holderOf(g)):
		return redeemed{Denied: "the grant has expired: its task has ended, or predates the securing of the cluster"}, nil
	}
	files, err := f.Redeem(peer, g)
	if err != nil && !errors.Is(err, ErrLocked) {
		return redeemed{Denied: err.Error()}, nil
	}
	return redeemed{Files: files}, err
}

// fetchGranted downloads a version that was granted to one of this node's tasks. It waits through a leader failover.
func (f *Feature) fetchGranted(ctx context.Context, g secret.Grant) ([]isolate.File, error) {
	request := feature.Request{Method: http.MethodPost, Path: redeemPath}
	deadline := time.Now().Add(fetchTimeout)
	retry := backoff.Backoff{Min: 100 * time.Millisecond, Max: maxFetchDelay}
	for {
		got, err := feature.Call[redeemed](ctx, f.node.Client, request, secret.Grant{ID: g.ID, Token: g.Token})
		switch {
		case err == nil && got.Denied != "":
			return nil, errors.New(got.Denied)
		case err == nil:
			files := make([]isolate.File, len(got.Files))
			for i, file := range got.Files {
				files[i] = isolate.File(file)
			}
			return files, nil
		case time.Now().After(deadline):
			return nil, err
		}
		if !backoff.Sleep(ctx, retry.Next()) {
			return nil, context.Cause(ctx)
		}
	}
}

// WithPullCredentials replaces the tasks' references to image registry credentials in the cluster by their values.
// The service scheduler has built the tasks, and has checked the scopes.
func (s *Store) WithPullCredentials(tasks []*mesos.TaskInfo) ([]*mesos.TaskInfo, error) {
	tasks = proto.CloneOf(&mesos.TaskGroupInfo{Tasks: tasks}).GetTasks()
	for _, t := range tasks {
		login := t.GetContainer().GetMesos().GetImage().GetDocker().GetConfig()
		r, err := catalog.ParseReference(login.GetReference().GetName(), "")
		if err != nil || r.Plain {
			continue // the node reads it from its secret_dir
		}
		content, err := s.Content(r.Kind, r.Name, r.Version)
		if err != nil {
			return nil, err
		}
		login.Type, login.Reference = mesos.Secret_VALUE.Enum(), nil
		login.Value = &mesos.Secret_Value{Data: content[0].Data}
	}
	return tasks, nil
}
