package peers

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"muster/consensus"
	"muster/node/api/access"
	"muster/node/feature"
	"muster/offers/mesos"
	"muster/p2p/host"
)

const (
	retryInterval = 50 * time.Millisecond
	uploadStall   = 5 * time.Minute // how long an upload may make no progress
)

// protocols holds what differs between the two protocols to the leader. Clients depend on it.
var protocols = map[feature.Protocol]struct {
	electionWait time.Duration       // how long a request waits for a leader
	responseWait time.Duration       // how long it waits for the response to begin
	unavailable  feature.ErrorFormat // for a leader that cannot be reached
}{
	feature.Tell:     {RequestTimeout, RequestTimeout, feature.TextErrors},
	feature.Services: {10 * time.Second, time.Minute, feature.JSONErrors},
}

var errQuorumTimeout = feature.Errorf(http.StatusServiceUnavailable,
	"timed out waiting for the quorum: the request may or may not have been applied")

// serveOnLeader runs a request on the leader, which may be this node. It waits through an election, and repeats only
// attempts that certainly had no effect. If detach is set, an attempt continues when the request is canceled.
func (f *Forwarder) serveOnLeader(rt *feature.Route, w http.ResponseWriter, r *http.Request, detach bool) error {
	rewind, err := bufferBody(rt, r)
	if err != nil {
		feature.TextErrors.Write(w, err)
		return nil
	}
	protocol := protocols[rt.Protocol]
	canceled := r.Context().Done()
	// A slow handler may transfer the leadership, so its time does not count as waiting for an election.
	deadline, handlerTime := time.Now().Add(protocol.electionWait), rt.Timeout
	if detach && rt.MaxBody != feature.Unlimited {
		r = r.WithContext(context.WithoutCancel(r.Context()))
	}
	for retry := true; retry; {
		peer, changed := f.cluster.remoteLeader()
		began := time.Now()
		switch err = feature.ErrNoLeader; {
		case f.cfg.Leading(rt.Protocol):
			if err := f.runOnLeader(rt, w, rewind(r)); feature.Status(err) != http.StatusMisdirectedRequest {
				return err
			}
			retry = rt.MaxBody != feature.Unlimited
		case peer != "":
			if retry, err = f.sendToLeader(rt, peer, w, rewind(r)); err == nil {
				return nil
			}
			changed = nil // always pause after an attempt
		case f.cluster.wasRemoved(): // the leader seems unresponsive because it has disconnected
			retry, err = false, fmt.Errorf("this node %w", host.ErrRemoved)
		}
		if errors.Is(err, feature.ErrNoLeader) {
			spent := min(time.Since(began), handlerTime)
			deadline, handlerTime = deadline.Add(spent), handlerTime-spent
		}
		select {
		case <-changed:
		case <-time.After(retryInterval): // also poll, because a leader starts shortly after its announcement
		case <-time.After(time.Until(deadline)):
			retry = false
		case <-canceled:
			retry = false
		}
	}
	err = &feature.Error{Status: http.StatusServiceUnavailable, Err: err}
	if protocol.unavailable == rt.Errors {
		return err
	}
	protocol.unavailable.Write(w, err)
	return nil
}

// sendToLeader forwards a request and passes on the response. After an error it reports whether a retry is safe.
func (f *Forwarder) sendToLeader(
	rt *feature.Route, peer string, w http.ResponseWriter, r *http.Request,
) (retry bool, err error) {
	buffered := rt.MaxBody != feature.Unlimited
	if !buffered {
		r.Body = io.NopCloser(upload{r.Body, http.NewResponseController(w)})
	}
	response, err := f.cluster.send(rt, peer, r)
	switch {
	case err == nil && response.StatusCode != http.StatusMisdirectedRequest:
		passOnOutcome(r.Context(), w, response)
		return false, nil
	case err == nil:
		return buffered, errors.Join(feature.ErrNoLeader, response.Body.Close())
	case buffered && (!rt.MayChange(r) || errors.Is(err, errNotSent)):
		return !errors.Is(err, host.ErrRemoved), err
	}
	return false, feature.Errorf(http.StatusServiceUnavailable,
		"the leader was lost: the request may or may not have been applied: %w", err)
}

// runOnLeader runs a route's handler on this node, which leads.
func (f *Forwarder) runOnLeader(rt *feature.Route, w http.ResponseWriter, r *http.Request) error {
	if rt.Protocol == feature.Tell {
		// The timeout grows with the request, because its data must be replicated.
		timeout := cmp.Or(rt.Timeout, RequestTimeout) + consensus.TransferTime(max(0, r.ContentLength))
		ctx, cancel := context.WithTimeoutCause(r.Context(), timeout, errQuorumTimeout)
		defer cancel()
		return rt.Handle(w, r.WithContext(ctx))
	}
	// Check the user's role again, because the node that received the request may have outdated users.
	if err := f.cfg.RefreshUsers(r.Context()); err != nil {
		return &feature.Error{Status: http.StatusServiceUnavailable, Err: err}
	}
	if err := access.CheckAudience(f.cfg.ACLs, rt, r, feature.Principal(r)); err != nil {
		feature.TextErrors.Write(w, err)
		return nil
	}
	if err := f.authorize(rt, r, feature.Principal(r)); err != nil {
		return err
	}
	unlimited := *rt
	unlimited.MaxBody = feature.Unlimited // already applied, before the conversion to UTF-8
	err := runLimited(&unlimited, w, r)
	if feature.Status(err) == http.StatusMisdirectedRequest {
		// These handlers may have several steps, so the client decides whether to repeat the request: see cmd/DESIGN.md.
		return &feature.Error{Status: http.StatusServiceUnavailable, Err: err}
	}
	return err
}

// bufferBody reads a request's body, unless the route streams it. The function rewind returns a copy of a request that
// reads this body from the start.
func bufferBody(rt *feature.Route, r *http.Request) (rewind func(*http.Request) *http.Request, err error) {
	if rt.MaxBody == feature.Unlimited {
		return func(r *http.Request) *http.Request { return r.WithContext(r.Context()) }, nil
	}
	limit := cmp.Or(rt.MaxBody, feature.DefaultMaxBody)
	body, err := io.ReadAll(io.LimitReader(r.Body, limit+1))
	if err != nil {
		return nil, feature.WithDefaultStatus(err, http.StatusBadRequest)
	}
	if int64(len(body)) > limit {
		if rt.Protocol == feature.Services {
			return nil, feature.WithDefaultStatus(&http.MaxBytesError{Limit: limit}, http.StatusBadRequest)
		}
		return nil, feature.Errorf(http.StatusRequestEntityTooLarge, "refused: the body has more than %d bytes", limit)
	}
	if rt.Protocol == feature.Services {
		body = mesos.Text(body) // it may come from a file in another encoding
	}
	return func(r *http.Request) *http.Request {
		r = r.WithContext(r.Context())
		if r.Body, r.ContentLength = http.NoBody, int64(len(body)); len(body) > 0 {
			r.Body = io.NopCloser(bytes.NewReader(body))
		}
		return r
	}, nil
}

// upload is a request body that may take any time, as long as it makes progress.
type upload struct {
	body    io.Reader
	control *http.ResponseController
}

// Read ignores errors from the deadlines, which mean that the connection has none.
func (u upload) Read(p []byte) (int, error) {
	_ = u.control.SetReadDeadline(time.Now().Add(uploadStall))
	n, err := u.body.Read(p)
	_ = u.control.SetWriteDeadline(time.Now().Add(uploadStall))
	return n, err
}
