// Package outbox queues the events of a framework's event stream in limited memory. Events are queued while the
// stream's gateway is disconnected, while the stream is not yet in the replicated state, and while the client is behind
// in reading.
//
// Flow control limits a burst of events to the speed at which the client reads. Without flow control, a framework that
// reconciles 400,000 tasks would fill every queue on the path. The gateway's link, which other frameworks share, would
// then be closed as too slow, and the same would happen on every retry. Gateways therefore report how many events each
// client has read, and the leader sends at most Window unread events. A simulated gateway need not report progress, and
// then receives all events immediately.
//
// For reconciliation, the outbox queues the query instead of the resulting status. The query is smaller, and the status
// is up to date because it is computed when it is sent.
//
// If a stream would miss an event, the stream is closed, and its framework subscribes again and reconciles. The outbox
// never drops an old event instead, because the framework would not notice the loss.
package outbox
