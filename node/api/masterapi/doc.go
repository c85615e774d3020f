// Package masterapi implements the Mesos master API, which every node serves for the whole cluster: framework and
// operator calls, their event streams, and the read-only endpoints that tools use. Calls are forwarded to the leader,
// and reads are served from a replica of the leader's view.
package masterapi
