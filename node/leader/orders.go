package leader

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
	"muster/node/variables"
	"muster/offers/acl"
	"muster/offers/registry"
	"muster/p2p"
)

// Leader is whoever leads, which may be this node: only it can do what orders ask for, and any
// node has it done.
type Leader struct {
	mesh   *p2p.Mesh
	quorum *consensus.Quorum
	peers  *peers.Peers
	master *master.Master
	auth   *auth.Callers // nil: everybody may call
	acls   *acl.Rules
	log    *slog.Logger
}

// New returns what reaches whoever leads. callers is nil where everybody may call.
func New(mesh *p2p.Mesh, quorum *consensus.Quorum, c *peers.Peers, m *master.Master, callers *auth.Callers, acls *acl.Rules, log *slog.Logger) *Leader {
	return &Leader{mesh, quorum, c, m, callers, acls, log}
}

const (
	maxOrder  = 64 << 10        // bytes of one, unless it says otherwise
	orderTime = 5 * time.Second // to find the leader; and for the leader to carry a small one out
)

var (
	// ErrNotLeading: only the leader can, and this node is not it.
	ErrNotLeading = fmt.Errorf("this node is %w", consensus.ErrNotLeader)
	// errLate is the cause that ends an order after orderTime.
	errLate = errors.New("the quorum does not answer in time: it may or may not be done")
	// ErrRefused is wrapped by errors that are the fault of who asked.
	ErrRefused = errors.New("refused")
)

// order is what only the leader can do.
type order struct {
	do    func(r *http.Request) (any, error)
	may   clearance
	limit int64 // bytes of its body [maxOrder]
}

// readOrder decodes the body of an order; an empty one asks for nothing special.
func readOrder(r *http.Request, into any) error {
	d := json.NewDecoder(r.Body)
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("%w: body: %w", ErrRefused, err)
	}
	return nil
}

// handlers serve orders by pattern: at any node what clients want, and at the leader what
// members pass on.
func (l *Leader) handlers(orders map[string]order) map[string]http.Handler {
	out := map[string]http.Handler{}
	for pattern, o := range orders {
		out[pattern] = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			most := cmp.Or(o.limit, maxOrder)
			body, err := io.ReadAll(io.LimitReader(r.Body, most+1))
			switch {
			case err != nil:
				http.Error(w, err.Error(), http.StatusBadRequest)
			case int64(len(body)) > most:
				http.Error(w, fmt.Sprintf("refused: the body has more than %d bytes", most), http.StatusRequestEntityTooLarge)
			case Asker(r.Context()) != "":
				answer, err := l.carryOut(o, withBody(r, body))
				Answer(w, answer, err)
			default:
				l.haveDone(o, body, w, r)
			}
		})
	}
	return out
}

// withBody is r with a body that is read from its beginning.
func withBody(r *http.Request, body []byte) *http.Request {
	again := r.WithContext(r.Context())
	again.Body, again.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	return again
}

// ForOperators are the endpoints at which any node has the leader do what operators want.
func (l *Leader) ForOperators() map[string]http.Handler {
	out := l.handlers(map[string]order{"GET " + RegistryPath: {do: l.saveRegistry}})
	for _, orders := range []map[string]order{l.tokenOrders(), l.memberOrders(), l.authorityOrders()} {
		maps.Copy(out, l.handlers(orders))
	}
	return out
}

// ForFrameworks are likewise those for frameworks.
func (l *Leader) ForFrameworks() map[string]http.Handler { return l.handlers(l.variableOrders()) }

// ForMembers are those at which members pass orders on, and give their own.
func (l *Leader) ForMembers() map[string]http.Handler {
	out := l.handlers(map[string]order{"POST " + certifyPath: {may: everyMember, do: l.certify}})
	maps.Copy(out, l.ForOperators())
	maps.Copy(out, l.ForFrameworks())
	return out
}

// carryOut does what is ordered, if this node leads. What a large order stores has to reach the other voters.
func (l *Leader) carryOut(o order, r *http.Request) (any, error) {
	if !l.leads() {
		return nil, ErrNotLeading
	}
	if err := l.cleared(o, r); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeoutCause(r.Context(), orderTime+consensus.TransferTime(r.ContentLength), errLate)
	defer cancel()
	return o.do(r.WithContext(ctx))
}

func (l *Leader) leads() bool {
	_, term := l.master.Leading()
	return term != 0
}

// Propose has an operation committed, or says why it is not.
func (l *Leader) Propose(ctx context.Context, op *registry.Op) error {
	done := make(chan error, 1)
	l.quorum.Propose(op, func(err error) {
		if err == nil && op.GetRemoveMember() != nil {
			l.master.Committed(op) // its agent is gone with it, though nobody may wait here any more
		}
		done <- err
	})
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Read has f read the registry as this node has it.
func (l *Leader) Read(f func(*registry.State)) { l.quorum.Read(f) }

// Answer tells a client what came of an order.
func Answer(w http.ResponseWriter, answer any, err error) {
	if err != nil {
		http.Error(w, err.Error(), orderStatus(err))
		return
	}
	peers.WriteJSON(w, answer)
}

// haveDone has the leader carry out what is ordered. One that has ceased to lead has done
// nothing, and the next one is asked.
func (l *Leader) haveDone(o order, body []byte, w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), orderTime)
	defer cancel()
	if named, err := l.peers.Find(ctx, r.PathValue("peer")); err == nil && r.PathValue("peer") != "" && named.Peer == l.mesh.ID() && r.URL.Query().Get("force") != "" {
		http.Error(w, "refused: who is shut out does not hear the answer: ask another node, or run `muster leave`", http.StatusBadRequest)
		return
	}
	for {
		l.AwaitLeader(ctx)
		if l.leads() {
			answer, err := l.carryOut(o, withBody(r, body))
			if !errors.Is(err, consensus.ErrNotLeader) {
				Answer(w, answer, err)
				return
			}
		} else {
			response, err := l.peers.AskLeader(withBody(r, body))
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
			http.Error(w, "no leader stays long enough: `muster quorum` tells more", http.StatusServiceUnavailable)
			return
		}
	}
}

// AwaitLeader returns when this node leads or knows who does, and at last when the time is
// up. An election takes less than a second, in which nobody's order need be refused.
func (l *Leader) AwaitLeader(ctx context.Context) {
	for ctx.Err() == nil {
		changed := l.mesh.Directory().Changed()
		if l.leads() {
			return
		}
		if known, ok := l.mesh.Directory().Leadership(); ok && known.Leader != l.mesh.ID() && !l.peers.Silent(known.Leader) {
			return
		}
		select {
		case <-changed:
		case <-time.After(50 * time.Millisecond): // the master leads just after it is announced
		case <-ctx.Done():
		}
	}
}

func orderStatus(err error) int {
	switch {
	case errors.Is(err, errClearance):
		return http.StatusForbidden
	case errors.Is(err, registry.ErrUnknown):
		return http.StatusNotFound
	case errors.Is(err, registry.ErrStale):
		return http.StatusConflict
	case errors.Is(err, registry.ErrFull):
		return http.StatusInsufficientStorage
	case errors.Is(err, ErrRefused), errors.Is(err, variables.ErrRequest), errors.Is(err, registry.ErrInvalid), errors.Is(err, registry.ErrExists):
		return http.StatusBadRequest
	case errors.Is(err, consensus.ErrNotLeader):
		return http.StatusMisdirectedRequest
	case errors.Is(err, consensus.ErrUncertain), errors.Is(err, consensus.ErrBusy), errors.Is(err, registry.ErrTooNew), errors.Is(err, errLate), errors.Is(err, context.DeadlineExceeded):
		return http.StatusServiceUnavailable
	}
	return http.StatusInternalServerError
}

// byLeader has whoever leads, which may be this node, do what this node itself wants done.
func byLeader[T any](ctx context.Context, l *Leader, do func(*http.Request) (any, error), method, path string, body any) (out T, err error) {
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
	soon, cancel := context.WithTimeoutCause(ctx, orderTime, errLate)
	defer cancel()
	l.AwaitLeader(soon)
	if l.leads() {
		answer, err := do(request.WithContext(soon))
		if err != nil {
			return out, err
		}
		return answer.(T), nil
	}
	response, err := l.peers.AskLeader(request)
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
