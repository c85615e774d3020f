package nodesettings

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/config"
	"muster/node/feature"
	"muster/node/feature/featuretest"
	"muster/node/fleet/profile"
	"muster/node/fleet/rollout"
	"muster/node/fleet/trial"
	"muster/node/fleet/waves"
	"muster/offers/registry"
)

// world is a leader "a" and the workers "b" to "e", in virtual time.
type world struct {
	*testing.T
	feature *Feature
	endTerm func()

	mu       sync.Mutex // guards the fields below, and the nodes
	nodes    map[string]*fakeNode
	changed  chan struct{}
	restarts string // the names of the nodes, in order
	activity int    // calls by the leader
}

// fakeNode has a real Receiver. Its trials take ten seconds.
type fakeNode struct {
	Receiver
	w                                  *world
	name                               string
	offline, old, reverts, busy, votes bool
	dropsOrders, losesContact          bool
	status                             trial.Status
	values                             profile.Values
	outdated                           bool
}

func simulate(t *testing.T, test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{T: t, nodes: map[string]*fakeNode{}, changed: make(chan struct{})}
		log := featuretest.NewLog()
		for name := range strings.SplitSeq("abcde", "") {
			log.State.PutMember(&registry.AdmitMember{PeerId: &name, Name: &name})
			n := &fakeNode{w: w, name: name}
			cfg, err := preview(nil)
			w.check(err)
			n.Receiver = Receiver{Config: &cfg, Trial: n, Sources: Sources{Preview: preview}, IsVoter: func() bool { return name == "a" }}
			w.nodes[name] = n
		}
		terms, discard := featuretest.Terms(log), slog.New(slog.DiscardHandler)
		c := rollout.New(rollout.Config{Terms: terms, Cluster: w, Log: discard})
		w.feature = New(Config{Terms: terms, Client: w, Rollouts: c, AdoptedSettings: noneAdopted, Log: discard})
		c.Register(w.feature)
		w.endTerm = func() {}
		w.failOver()
		defer func() { w.endTerm() }()
		test(w)
	})
}

func noneAdopted(*registry.State) map[string]string { return nil }

func preview(values profile.Values) (config.Config, error) {
	cfg := config.Config{Dir: "."}
	for _, s := range config.Settings() {
		if v, ok := values[s.Key]; ok {
			if err := s.Set(&cfg, v.Text); err != nil {
				return cfg, err
			}
		}
	}
	return cfg.WithDefaults()
}

func (w *world) check(err error) {
	if w.Helper(); err != nil {
		w.Fatal(err)
	}
}

func (w *world) failOver() {
	w.endTerm()
	_, w.endTerm = w.feature.cfg.Terms.Begin(context.Background(), 1, w.feature.cfg.Rollouts)
	synctest.Wait()
}

func (w *world) edit(name string, change func(*fakeNode)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change(w.nodes[name])
	close(w.changed)
	w.changed = make(chan struct{})
}

func (w *world) Changed() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.activity++
	return w.changed
}

func (w *world) Facts() (f rollout.Facts) {
	members := w.feature.members()
	w.feature.cfg.Terms.Read(func(s *registry.State) { f.Operations = s.NewestAppliedKind() })
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, member := range members {
		n := w.nodes[member.Peer]
		m := rollout.Member{Node: member, Alive: !n.offline, InSync: true, OnTrial: n.OnTrial()}
		if n.name == "a" {
			m.Role = waves.Leader
		} else if n.votes {
			m.Role = waves.Voter
		}
		m.Outdated = n.outdated
		if !n.old {
			m.Revision = n.Revision()
		}
		f.Members = append(f.Members, m)
	}
	return f
}

func (w *world) act(action waves.Action) error {
	_, err := serve(w.feature.cfg.Rollouts.Routes(), "POST", waves.Path+"/settings/"+string(action), "")
	return err
}

func (w *world) Send(_ context.Context, r feature.Request, body []byte) ([]byte, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if n := w.nodes[r.Peer]; n.offline || n.dropsOrders {
		return nil, errors.New("no route")
	}
	return serve(w.nodes[r.Peer].Routes(), r.Method, r.Path, string(body))
}

func serve(routes []feature.Route, method, path, body string) ([]byte, error) {
	response := httptest.NewRecorder()
	featuretest.Handler(routes).ServeHTTP(response, httptest.NewRequest(method, path, strings.NewReader(body)))
	if response.Code != http.StatusOK {
		return nil, errors.New(response.Body.String())
	}
	return response.Body.Bytes(), nil
}

func (w *world) call(method, path, body string) []byte {
	w.Helper()
	response, err := serve(w.feature.Routes(), method, profile.ReportPath+path, body)
	w.check(err)
	return response
}

// expect lets the rollout settle. It checks the states of the nodes, and how many have restarted since the last call.
func (w *world) expect(restarts int, states string) {
	w.Helper()
	synctest.Sleep(4 * time.Minute)
	var r profile.Rollout
	w.check(json.Unmarshal(w.call("GET", "/rollout", ""), &r))
	var got []string
	for _, n := range r.Nodes {
		if n.State != profile.Current {
			got = append(got, n.Node+":"+string(n.State))
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if strings.Join(got, " ") != states || len(w.restarts) != restarts {
		w.Fatalf("got %v and the restarts %q, want %q and %d", r, w.restarts, states, restarts)
	}
	w.restarts = ""
}

func (n *fakeNode) OnTrial() bool                  { return n.status.Phase == trial.Pending }
func (n *fakeNode) Status(trial.Kind) trial.Status { return n.status }

func (n *fakeNode) Stage(c trial.Change) error {
	if n.busy {
		return trial.ErrBusy
	}
	stored, err := DecodeStored(c.Settings)
	n.status = trial.Status{ID: c.ID, Phase: trial.Pending}
	n.w.restarts += n.name
	time.AfterFunc(10*time.Second, func() {
		n.w.edit(n.name, func(*fakeNode) {
			if n.reverts {
				n.status.Phase, n.status.Cause = trial.RolledBack, "output with hunter2"
			} else if n.losesContact {
				n.status.Phase, n.status.Cause, n.losesContact = trial.RolledBack, trial.NoLeader, false
			} else {
				n.status.Phase, n.Sources.Revision, n.values = trial.Confirmed, c.ID, stored.Values
			}
		})
	})
	return err
}
