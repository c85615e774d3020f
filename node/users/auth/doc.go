// Package auth authenticates the callers of a node's HTTP API, by HTTP Basic credentials or signed tokens. The
// credentials and the signing key are read at startup. Authorization is handled elsewhere.
package auth
