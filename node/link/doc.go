// Package link carries protocol messages between a node and the current leader, for the agent, the gateway and the
// replicated view. A link is ordered and is fenced by the leader's term. Its queues are bounded: if one side cannot
// keep up, the link is closed and established again. On the leader's own node a link is a pair of queues, without a
// stream.
//
// The package depends on neither the mesh nor the master's core. The caller supplies the streams, and a Port accepts
// them on the leader. Messages are never carried over from one link to the next.
package link
