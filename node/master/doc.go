// Package master runs the scheduling state machine offers.Master, called the core, while this node is the leader. One
// goroutine owns the core. It passes in messages from other nodes and results from Raft, and carries out the resulting
// effects without blocking. The core is discarded when the leadership term ends.
//
// This package makes no scheduling decisions and keeps no state from one term to the next.
package master
