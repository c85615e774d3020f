package upgrade

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate/image/blob"
	"muster/node/feature"
	"muster/node/feature/featuretest"
	"muster/node/fleet/release"
	"muster/node/fleet/release/releasetest"
	"muster/node/fleet/rollout"
	"muster/node/fleet/selector"
	"muster/node/fleet/trial"
	"muster/node/fleet/waves"
	"muster/offers/registry"
)

const (
	oldVersion, newVersion = "1.0.0+a", "1.1.0+b"
	fakeSignature          = "signed:"
	pollInterval           = rollout.PollInterval
	stepTime               = 10 * time.Second // of a download and of a restart
)

// fakeFleet runs a real Coordinator and real Installers on simulated nodes, in virtual time.
type fakeFleet struct {
	t       *testing.T
	terms   *feature.Terms
	feature *Feature
	endTerm func()

	mu       sync.Mutex    // also guards the nodes
	facts    rollout.Facts // without the members
	nodes    []*fakeNode
	changed  chan struct{}
	restarts []string // each entry lists the nodes that restarted together
	calls    int      // of Facts and Send
	unpushed bool
}

type fakeNode struct {
	rollout.Member
	fleet     *fakeFleet
	installer *Installer
	status    trial.Status

	rollsBack, diskFull, busy, distrusts bool
	losses                               int // of contact, in its next trials
}

// simulate runs a test on nodes with the given names. Those that begin with "v" vote.
func simulate(t *testing.T, names string, test func(*fakeFleet)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeFleet{t: t, terms: featuretest.Terms(featuretest.NewLog()), changed: make(chan struct{}), endTerm: func() {}}
		for name := range strings.FieldsSeq(names) {
			f.join(name)
		}
		f.elect()
		defer func() { f.endTerm() }()
		test(f)
	})
}

func (f *fakeFleet) elect() {
	f.endTerm()
	log := slog.New(slog.DiscardHandler)
	c := rollout.New(rollout.Config{Terms: f.terms, Cluster: f, Log: log})
	f.feature = New(Config{
		Terms: f.terms, Rollouts: c, Catalog: f, Client: f, Sign: f.Sign, Log: log,
	})
	c.Register(f.feature)
	_, f.endTerm = f.terms.Begin(f.t.Context(), 1, c)
	synctest.Wait()
}

func (f *fakeFleet) join(name string) {
	n := &fakeNode{fleet: f, Member: rollout.Member{
		Node: selector.Node{Peer: name, Name: name}, Alive: true, InSync: true, Outdated: true,
		Version: oldVersion, Architecture: runtime.GOARCH, Consent: accepting,
	}}
	if name[0] == 'v' {
		n.Role = waves.Voter
	}
	n.installer = NewInstaller(InstallerConfig{
		Self: name, Daemon: n, Verify: n.verify, Open: n.open, Log: slog.New(slog.DiscardHandler),
	})
	f.t.Cleanup(n.installer.Close)
	f.change(func() { f.nodes = append(f.nodes, n) })
}

func (f *fakeFleet) change(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
	close(f.changed)
	f.changed = make(chan struct{})
}

func (f *fakeFleet) node(name string) *fakeNode {
	return f.nodes[slices.IndexFunc(f.nodes, func(n *fakeNode) bool { return n.Name == name })]
}

func (f *fakeFleet) Facts() rollout.Facts {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls++
	facts := f.facts
	for _, n := range f.nodes {
		n.Member.OnTrial = n.status.Phase == trial.Pending
		facts.Members = append(facts.Members, n.Member)
	}
	return facts
}

func (f *fakeFleet) Changed() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.changed
}

func (f *fakeFleet) Sign(document any) ([]byte, error) {
	body, err := json.Marshal(document)
	return append([]byte(fakeSignature), body...), err
}

func (f *fakeFleet) HasRelease(string, blob.Ref) bool               { return !f.unpushed }
func (f *fakeFleet) PruneReleases(context.Context, ...string) error { return nil }

func (f *fakeFleet) Send(_ context.Context, r feature.Request, body []byte) ([]byte, error) {
	f.mu.Lock()
	f.calls++
	n := f.node(r.Peer)
	f.mu.Unlock()
	return serve(n.installer.Routes(), r.Method, r.Path, body)
}

func serve(routes []feature.Route, method, path string, body []byte) ([]byte, error) {
	w := httptest.NewRecorder()
	featuretest.Handler(routes).ServeHTTP(w, httptest.NewRequest(method, path, bytes.NewReader(body)))
	if w.Code != http.StatusOK {
		return nil, feature.Errorf(w.Code, "%s", w.Body)
	}
	return w.Body.Bytes(), nil
}

func (n *fakeNode) snapshot() fakeNode {
	n.fleet.mu.Lock()
	defer n.fleet.mu.Unlock()
	return *n
}

func (n *fakeNode) verify(signed []byte, document any) error {
	body, ok := bytes.CutPrefix(signed, []byte(fakeSignature))
	if err := json.Unmarshal(body, document); err != nil || !ok || n.snapshot().distrusts {
		return errors.New("unknown signer")
	}
	return nil
}

func (n *fakeNode) open(ctx context.Context, _ string, _ blob.Ref) (io.ReadSeekCloser, error) {
	select {
	case <-ctx.Done():
	case <-time.After(stepTime + pollInterval/2):
	}
	if n.snapshot().diskFull {
		return nil, errors.New("no space left")
	}
	tarball, err := releasetest.Tarball(newVersion, []byte(newVersion))
	return memoryFile{bytes.NewReader(tarball)}, err
}

type memoryFile struct{ *bytes.Reader }

func (memoryFile) Close() error { return nil }

func (n *fakeNode) Status(trial.Kind) trial.Status { return n.snapshot().status }
func (n *fakeNode) OnTrial() bool                  { return n.snapshot().status.Phase == trial.Pending }

func (n *fakeNode) OpenPrevious(operationKind int) (io.ReadCloser, error) {
	if operationKind > registry.PreviousKind() {
		return nil, errors.New("too old")
	}
	return io.NopCloser(strings.NewReader(oldVersion)), nil
}

func (n *fakeNode) Stage(c trial.Change) error {
	if n.snapshot().busy {
		return trial.ErrBusy
	}
	binary, err := io.ReadAll(c.Binary)
	f := n.fleet
	f.change(func() {
		if !slices.ContainsFunc(f.nodes, func(n *fakeNode) bool { return n.status.Phase == trial.Pending }) {
			f.restarts = append(f.restarts, "")
		}
		together := &f.restarts[len(f.restarts)-1]
		*together = strings.Join(slices.Sorted(strings.FieldsSeq(*together+" "+n.Name)), " ")
		n.status = trial.Status{ID: c.ID, Phase: trial.Pending}
	})
	time.AfterFunc(stepTime, func() {
		f.change(func() {
			if n.status.Phase, n.status.Cause = trial.RolledBack, "it exited\nits log"; n.losses > 0 {
				n.losses, n.status.Cause = n.losses-1, trial.NoLeader
			} else if !n.rollsBack {
				n.status.Phase, n.Version = trial.Confirmed, string(binary)
			}
		})
	})
	return err
}

func validRequest() release.Request {
	return release.Request{Tarballs: []release.Tarball{{
		Version: newVersion, Architecture: runtime.GOARCH, Operations: registry.NewestKind(),
		Digest: "sha256:" + strings.Repeat("0", 64),
	}}}
}

// request sends an admin's request, whose error must contain wantErr, or be nil if that is empty.
func (f *fakeFleet) request(method, suffix string, body any, wantErr string) {
	f.t.Helper()
	text, err := json.Marshal(body)
	if err == nil {
		_, err = serve(f.feature.Routes(), method, release.Path+suffix, text)
	}
	if (err == nil) != (wantErr == "") || err != nil && !strings.Contains(err.Error(), wantErr) {
		f.t.Fatalf("%s %s: got the error %v, want %q", method, suffix, err, wantErr)
	}
}

func (f *fakeFleet) act(action waves.Action) {
	f.t.Helper()
	if _, err := serve(f.feature.cfg.Rollouts.Routes(), http.MethodPost, waves.Path+"/upgrade/"+string(action), nil); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fakeFleet) start() { f.request(http.MethodPut, "", validRequest(), "") }

func (f *fakeFleet) status() release.Status {
	s, err := f.feature.Status()
	if err != nil {
		f.t.Fatal(err)
	}
	return s
}

// expect lets the upgrade settle, and checks its state and all restarts so far.
func (f *fakeFleet) expect(state waves.Status, restarts string) release.Status {
	f.t.Helper()
	synctest.Sleep(10 * time.Minute)
	s := f.status()
	f.mu.Lock()
	defer f.mu.Unlock()
	if got := strings.Join(f.restarts, ", "); s.State != state || got != restarts {
		f.t.Fatalf("got %q with the restarts %q, want %q with %q\n%+v", s.State, got, state, restarts, s)
	}
	return s
}
