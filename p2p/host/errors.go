package host

import "errors"

// Errors that callers can test for, in addition to those in package identity.
var (
	ErrSelf              = errors.New("the peer is this node itself")
	ErrRemoved           = errors.New("was removed from the cluster")
	ErrDuplicateIdentity = errors.New("another machine has the same identity, and used it first")
	ErrOldRelease        = errors.New("the release is too old")
	ErrUnreachable       = errors.New("peer unreachable")
	ErrHandshakePending  = errors.New("the peer is slow to respond") // always wrapped together with ErrUnreachable
	ErrNoProtocol        = errors.New("the peer does not support this protocol")
	ErrClosed            = errors.New("mesh closed")
	ErrNoLeader          = errors.New("the cluster has no leader at the moment")

	errTooManyUnauthenticated = errors.New("too many streams from unauthenticated peers")
)
