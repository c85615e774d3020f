// Package certapi carries the exchange of certificates between the ingress nodes and the leader, and decides which
// certificates and secrets a node may receive. It also serves the API of the ingress CA. It is separate from package
// certs, which the portable CLI imports.
package certapi
