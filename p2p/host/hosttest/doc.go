// Package hosttest provides a test client for a host.Host. The client can act as an unauthenticated peer or as a
// member, and can violate the protocols.
package hosttest
