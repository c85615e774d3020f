package admin

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"strings"
	"time"

	"muster/consensus"
	"muster/node/auth"
	"muster/node/master"
	"muster/node/peers"
	"muster/node/tlscert"
	"muster/offers/acl"
	"muster/offers/registry"
	"muster/p2p"
)

// Leader serves the administrative requests that only the leader can execute. It exists on every node. It executes a
// request if this node is the leader, and forwards it otherwise.
type Leader struct {
	mesh   *p2p.Mesh
	quorum *consensus.Quorum
	peers  *peers.Peers
	master *master.Master
	auth   *auth.Callers
	acls   *acl.Rules
	log    *slog.Logger

	tlsAuthorities tlscert.Authorities
	users          interface{ Sum(term uint64) []byte }
}

// New returns a Leader.
func New(mesh *p2p.Mesh, quorum *consensus.Quorum, c *peers.Peers, m *master.Master, callers *auth.Callers, acls *acl.Rules, users interface{ Sum(uint64) []byte }, log *slog.Logger) *Leader {
	l := &Leader{mesh: mesh, quorum: quorum, peers: c, master: m, auth: callers, acls: acls, users: users, log: log}
	return l
}

const (
	maxRequestBody = 64 << 10        // default limit on a request body, in bytes
	requestTimeout = 5 * time.Second // timeout for finding the leader; executing a small request has the same timeout
)

var (
	// ErrNotLeading means that the request requires the leader and this node is not the leader.
	ErrNotLeading = fmt.Errorf("this node is %w", consensus.ErrNotLeader)
	// errTimeout is the cause with which a request is canceled after requestTimeout.
	errTimeout = errors.New("timed out waiting for the quorum: the request may or may not have been applied")
	// ErrRefused is wrapped by errors that are caused by an invalid request.
	ErrRefused = errors.New("refused")
)

// endpoint is an administrative operation that only the leader can execute.
type endpoint struct {
	do    func(r *http.Request) (any, error)
	may   clearance
	limit int64 // maximum size of the body in bytes [maxRequestBody]
	// authorize checks the operator of an operatorOnly request [the ACL manage_cluster].
	authorize func(r *http.Request, principal string) error
}

// decodeRequest decodes the JSON body of a request. An empty body selects the defaults.
func decodeRequest(r *http.Request, into any) error {
	d := json.NewDecoder(r.Body)
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("%w: body: %w", ErrRefused, err)
	}
	return nil
}

// handlers returns an HTTP handler for each endpoint, keyed by route pattern. The handlers accept client requests on
// any node, and forwarded requests on the leader.
func (l *Leader) handlers(orders map[string]endpoint) map[string]http.Handler {
	out := map[string]http.Handler{}
	for pattern, o := range orders {
		out[pattern] = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			most := cmp.Or(o.limit, maxRequestBody)
			body, err := io.ReadAll(io.LimitReader(r.Body, most+1))
			switch {
			case err != nil:
				http.Error(w, err.Error(), http.StatusBadRequest)
			case int64(len(body)) > most:
				http.Error(w, fmt.Sprintf("refused: the body has more than %d bytes", most), http.StatusRequestEntityTooLarge)
			case Forwarder(r.Context()) != "":
				answer, err := l.execute(o, withBody(r, body))
				Answer(w, answer, err)
			default:
				l.executeOrForward(o, body, w, r)
			}
		})
	}
	return out
}

// withBody returns a copy of r that reads body from the beginning.
func withBody(r *http.Request, body []byte) *http.Request {
	again := r.WithContext(r.Context())
	again.Body, again.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	return again
}

// ForOperators returns the handlers for operator requests. Any node can serve them.
func (l *Leader) ForOperators() map[string]http.Handler {
	out := l.handlers(map[string]endpoint{"GET " + RegistryPath: {do: l.saveRegistry}})
	for _, orders := range []map[string]endpoint{l.tokenEndpoints(), l.memberEndpoints(), l.authorityEndpoints()} {
		maps.Copy(out, l.handlers(orders))
	}
	return out
}

// ForMembers returns the handlers for requests that other members originate or forward.
func (l *Leader) ForMembers() map[string]http.Handler {
	out := l.handlers(map[string]endpoint{
		"POST " + certifyPath: {may: everyMember, do: l.certify},
	})
	maps.Copy(out, l.ForOperators())
	return out
}

// execute executes a request if this node is the leader. The timeout grows with the size of the request, because its
// data must be replicated to the other voters.
func (l *Leader) execute(o endpoint, r *http.Request) (any, error) {
	if !l.leads() {
		return nil, ErrNotLeading
	}
	if err := l.authorizeForwarder(o, r); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeoutCause(r.Context(), requestTimeout+consensus.TransferTime(r.ContentLength), errTimeout)
	defer cancel()
	return o.do(r.WithContext(ctx))
}

func (l *Leader) leads() bool {
	_, term := l.master.Leading()
	return term != 0
}

// Read calls f with this node's copy of the replicated state.
func (l *Leader) Read(f func(*registry.State)) { l.quorum.Read(f) }

// Answer writes the result of an administrative request to the client.
func Answer(w http.ResponseWriter, answer any, err error) {
	if err != nil {
		http.Error(w, err.Error(), httpStatus(err))
		return
	}
	peers.WriteJSON(w, answer)
}

// executeOrForward executes a request locally or forwards it to the leader. If the target node turns out to have lost
// leadership, the request has not been executed and is retried with the next leader.
func (l *Leader) executeOrForward(o endpoint, body []byte, w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	if named, err := l.peers.Find(ctx, r.PathValue("peer")); err == nil && r.PathValue("peer") != "" && named.Peer == l.mesh.ID() && r.URL.Query().Get("force") != "" {
		http.Error(w, "refused: a node cannot force its own removal, because it would not receive the response: use another node, or run `muster leave`", http.StatusBadRequest)
		return
	}
	for {
		l.AwaitLeader(ctx)
		if l.leads() {
			answer, err := l.execute(o, withBody(r, body))
			if !errors.Is(err, consensus.ErrNotLeader) {
				Answer(w, answer, err)
				return
			}
		} else {
			// Wait for the response even if the client leaves, so that the audit log records the real outcome.
			response, err := l.peers.ForwardToLeader(withBody(r.WithContext(context.WithoutCancel(r.Context())), body))
			if err != nil {
				http.Error(w, err.Error(), http.StatusServiceUnavailable)
				return
			}
			if response.StatusCode != http.StatusMisdirectedRequest {
				peers.PassOn(w, response)
				return
			}
			response.Body.Close()
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			http.Error(w, "the leader keeps changing: run `muster quorum` for details", http.StatusServiceUnavailable)
			return
		}
	}
}

// AwaitLeader waits until this node is the leader or knows a live leader, or until ctx is canceled. An election takes
// less than a second, so requests wait for it instead of failing.
func (l *Leader) AwaitLeader(ctx context.Context) {
	for ctx.Err() == nil {
		changed := l.mesh.Directory().Changed()
		if l.leads() {
			return
		}
		if known, ok := l.mesh.Directory().Leadership(); ok && known.Leader != l.mesh.ID() && !l.peers.Unresponsive(known.Leader) {
			return
		}
		select {
		case <-changed:
		case <-time.After(50 * time.Millisecond): // poll, because the master starts shortly after the announcement
		case <-ctx.Done():
		}
	}
}

func httpStatus(err error) int {
	switch {
	case errors.Is(err, errForwardingDenied):
		return http.StatusForbidden
	case errors.Is(err, registry.ErrUnknown):
		return http.StatusNotFound
	case errors.Is(err, registry.ErrStale):
		return http.StatusConflict
	case errors.Is(err, registry.ErrFull):
		return http.StatusInsufficientStorage
	case errors.Is(err, ErrRefused), errors.Is(err, registry.ErrInvalid), errors.Is(err, registry.ErrExists):
		return http.StatusBadRequest
	case errors.Is(err, consensus.ErrNotLeader):
		return http.StatusMisdirectedRequest
	case errors.Is(err, consensus.ErrUncertain), errors.Is(err, consensus.ErrBusy), errors.Is(err, registry.ErrTooNew), errors.Is(err, errTimeout), errors.Is(err, context.DeadlineExceeded):
		return http.StatusServiceUnavailable
	}
	return http.StatusInternalServerError
}

// callLeader executes one of this node's own requests on the leader, which may be this node.
func callLeader[T any](ctx context.Context, l *Leader, do func(*http.Request) (any, error), method, path string, body any) (out T, err error) {
	text := []byte{}
	if body != nil {
		if text, err = json.Marshal(body); err != nil {
			return out, err
		}
	}
	request, err := http.NewRequestWithContext(ctx, method, path, bytes.NewReader(text))
	if err != nil {
		return out, err
	}
	soon, cancel := context.WithTimeoutCause(ctx, requestTimeout, errTimeout)
	defer cancel()
	l.AwaitLeader(soon)
	if l.leads() {
		answer, err := do(request.WithContext(soon))
		if err != nil {
			return out, err
		}
		return answer.(T), nil
	}
	response, err := l.peers.ForwardToLeader(request)
	if err != nil {
		return out, err
	}
	defer response.Body.Close()
	if text, err = io.ReadAll(response.Body); err != nil {
		return out, err
	}
	if response.StatusCode != http.StatusOK {
		return out, fmt.Errorf("the leader says: %s", cmp.Or(strings.TrimSpace(string(text)), response.Status))
	}
	return out, json.Unmarshal(text, &out)
}
