// Package agent runs a node's tasks. It registers the node with the leader, starts tasks in containers, and resends
// every status update until it is acknowledged.
//
// An Agent is the source of truth for its tasks. It checkpoints state before acting on it or reporting it, so an agent
// that is killed at any point resumes where it stopped while its containers keep running. It makes no offers and no
// decisions about other nodes, and it communicates with the leader only through its Uplink.
//
// A single event loop makes all decisions. It is the only goroutine that changes the workload.Workload, which holds the
// task state. The work itself is delegated to packages that know nothing about tasks. DESIGN.md lists them.
package agent
