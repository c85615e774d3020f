package feature

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"

	"muster/offers/registry"
	"muster/offers/registry/gate"
)

var (
	// ErrNotLeading means that this node is not the leader, and that the write or request had no effect.
	ErrNotLeading = Errorf(http.StatusMisdirectedRequest, "this node is not the leader")
	// ErrNoLeader means that a request requires the leader and none is reachable.
	ErrNoLeader = Errorf(http.StatusServiceUnavailable,
		"no leader is known: is a majority of the voters running? `muster cluster quorum` shows them")
	// ErrRefused is wrapped by errors that an invalid request causes.
	ErrRefused = Errorf(http.StatusBadRequest, "refused")
	// ErrForwardingDenied means that the member that sent a request is not authorized to do so.
	ErrForwardingDenied = Errorf(http.StatusForbidden, "this node is not allowed to forward the request")
	// ErrLoginRequired means that a request from a confined member needs a user's credentials.
	ErrLoginRequired = Errorf(http.StatusForbidden,
		"in a secured cluster, root on a worker or gateway manages only that node: log in as a user with `muster login`")
)

// Error is an error with the HTTP status of its response. A package declares its sentinel errors with Errorf, so it
// needs no function that maps errors to statuses.
type Error struct {
	Status int
	Err    error
	Fields map[string]any // additional fields of a JSON response; they may replace "message"
}

func (e *Error) Error() string { return e.Err.Error() }
func (e *Error) Unwrap() error { return e.Err }

// Errorf is fmt.Errorf with an HTTP status, which takes precedence over those of wrapped errors.
func Errorf(status int, format string, args ...any) error {
	return &Error{Status: status, Err: fmt.Errorf(format, args...)}
}

// WithDefaultStatus gives err a status, unless it is nil or has one.
func WithDefaultStatus(err error, status int) error {
	if err == nil || Status(err) != http.StatusInternalServerError {
		return err
	}
	return &Error{Status: status, Err: err}
}

// Status returns the HTTP status for an error.
func Status(err error) int {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Status
	}
	switch {
	case errors.Is(err, registry.ErrUnknown):
		return http.StatusNotFound
	case errors.Is(err, registry.ErrStale):
		return http.StatusConflict
	case errors.Is(err, registry.ErrFull):
		return http.StatusInsufficientStorage
	case errors.Is(err, registry.ErrInvalid), errors.Is(err, registry.ErrExists):
		return http.StatusBadRequest
	case errors.Is(err, gate.ErrUnfinished), errors.Is(err, context.DeadlineExceeded):
		return http.StatusServiceUnavailable
	}
	return http.StatusInternalServerError
}

// ErrorFormat is the form of a route's error responses.
type ErrorFormat int

const (
	TextErrors ErrorFormat = iota // the message, as plain text
	JSONErrors                    // {"message": …}, as in Marathon
)

// Write writes the response for an error.
func (f ErrorFormat) Write(w http.ResponseWriter, err error) {
	if f == TextErrors {
		http.Error(w, err.Error(), Status(err))
		return
	}
	body := map[string]any{"message": err.Error()}
	if e, ok := errors.AsType[*Error](err); ok {
		maps.Copy(body, e.Fields)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(Status(err))
	_ = json.NewEncoder(w).Encode(body) // the client may have disconnected
}
