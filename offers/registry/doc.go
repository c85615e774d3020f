// Package registry holds the replicated state, which survives leader changes: the cluster's identity and members, its
// admitted agents, its frameworks, and the quotas and weights of its roles. An Op is one entry of the Raft log, and a
// State is the result of applying the entries. Apply is deterministic: the same operations in the same order produce
// the same State on every voter.
//
// Tasks and offers are not stored here. Agents report their tasks to each new leader.
package registry

//go:generate sh ../generate.sh
