// Package tlscert serves TLS and plain HTTP on the same port, and provides the nodes' TLS certificates. A certificate
// either comes from the operator's files or is issued by a CA that is derived from the cluster's CA, so that clients
// need only one CA file to trust all nodes.
package tlscert
