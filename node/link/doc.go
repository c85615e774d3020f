// Package link carries protocol messages between a node and the current leader. The agent, the gateway and the
// replicated view each have their own link.
//
// A link delivers messages in order and is valid for only one leadership term. Its queues are bounded. If one side
// cannot keep up, the link is closed and established again, and undelivered messages are dropped. On the leader's own
// node, a link is a pair of in-memory queues.
//
// The package depends on neither the mesh nor the master. The caller supplies the streams, and an Acceptor accepts them
// on the leader.
package link
