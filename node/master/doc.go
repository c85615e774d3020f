// Package master runs offers.Master, the core, while this node is the leader. One goroutine owns the core. It feeds the
// core inputs from the links and the quorum, and dispatches the resulting effects without blocking. The core is
// discarded when the leadership term ends.
//
// This package makes no scheduling decisions and keeps no state from one term to the next.
package master
