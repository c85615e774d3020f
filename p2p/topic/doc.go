// Package topic lets a small, fixed group of members exchange announcements through GossipSub, without a leader.
//
// A topic has its own GossipSub router and protocol, which exist only while the topic is in use. Messages are signed by
// their authors. Delivery is best effort, so members repeat their announcements.
package topic
