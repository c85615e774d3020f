// Package certs provides the TLS certificates of the ingress. The leader's Store keeps them in the replicated state. On
// each ingress node, a Syncer uploads the operator's files, orders certificates from an ACME CA, and writes all
// certificates to a file. The proxy loads that file as a Set.
package certs
