package certapi

import (
	"context"
	"crypto/rand"
	"net/http"
	"slices"
	"sync"
	"time"

	"muster/node/feature"
	"muster/node/secrets"
	"muster/offers/registry"
)

const (
	changesPath = path + "/changes"
	maxWait     = 20 * time.Second // after this time, the leader responds without a change
)

// revisionMessage is the request and the response of changesPath.
type revisionMessage struct {
	Revision string `json:"revision"`
}

// AwaitChange returns the certs.Config.AwaitChange of an ingress node.
func AwaitChange(client feature.Client) func(context.Context, string) (string, error) {
	return func(ctx context.Context, revision string) (string, error) {
		request := feature.Request{Method: http.MethodPost, Path: changesPath}
		response, err := feature.Call[revisionMessage](ctx, client, request, revisionMessage{revision})
		return response.Revision, err
	}
}

// revisions names the state of the secrets and the ingress CA. The names are random, so a new leader has a new one. The
// zero value is ready for concurrent use.
type revisions struct {
	mu       sync.Mutex
	current  string
	replaced chan struct{} // closed when current changes; nil while no request has seen current
}

func (r *revisions) advance() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.replaced != nil {
		close(r.replaced)
		r.replaced = nil
	}
}

func (r *revisions) get() (current string, replaced <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.replaced == nil {
		r.current = rand.Text()
		r.replaced = make(chan struct{})
	}
	return r.current, r.replaced
}

// await returns the current revision as soon as it differs from known, or else after maxWait.
func (r *revisions) await(ctx context.Context, known string) string {
	current, replaced := r.get()
	if current != known {
		return current
	}
	select {
	case <-replaced:
	case <-ctx.Done():
	case <-time.After(maxWait):
	}
	current, _ = r.get()
	return current
}

// Lead implements feature.Feature.
func (s *server) Lead(t *feature.Term) {
	s.revisions.advance()
	t.OnCommit(func(op *registry.Op) {
		isDomains := func(e *registry.Entry) bool { return e.GetStore() == domainsStore }
		if secrets.ChangesSecret(op, s.secrets.wasRead) || slices.ContainsFunc(op.UpdatedEntries(), isDomains) {
			s.revisions.advance()
		}
	})
	t.Go(func(ctx context.Context) {
		<-ctx.Done()
		s.revisions.advance() // sends the waiting nodes to the next leader
	})
}

func (s *server) serveChanges(r *http.Request, known revisionMessage) (any, error) {
	if err := s.checkIngressNode(feature.SenderOf(r)); err != nil {
		return nil, err
	}
	return revisionMessage{s.revisions.await(r.Context(), known.Revision)}, nil
}
