// Package certapi carries the exchange of certificates between the ingress nodes and the leader, and decides which
// certificates a node may receive. It is separate from package certs, which the portable CLI imports.
package certapi
