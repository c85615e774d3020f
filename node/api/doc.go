// Package api contains the HTTP infrastructure that the subpackages masterapi and agentapi share: connection limits,
// authentication and authorization, request and response encoding, and the endpoints that describe the daemon itself.
//
// It never redirects requests. Checks that depend on the cluster's state are left to the leader.
package api
