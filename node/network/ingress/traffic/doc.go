// Package traffic holds the request counts of the ingress on their way from the proxy to the leader, and their history.
// It does not depend on Linux, so that the CLI can use it.
package traffic
