// Package outbox queues the events of a framework's event stream in limited memory. Events are queued while the
// stream's gateway is disconnected, while the stream is not yet in the replicated state, and while the client is behind
// in reading.
//
// Flow control limits a burst to the speed at which the client reads. Without it, a framework that reconciles 400,000
// tasks would fill every queue on the path. The gateway's link, which other frameworks share, would then be closed as
// too slow, and the same would happen on every retry. Gateways therefore report how many events each client has read,
// and the leader sends at most Window events beyond that. For reconciliation, the outbox queues the query and not the
// resulting status: the query is smaller, and the status is up to date when it is sent. Gateways of older versions do
// not report progress and receive all events immediately.
//
// If a stream would miss an event, it is closed, and its framework subscribes again and reconciles. Dropping the oldest
// event instead was rejected because the framework would not notice the loss.
package outbox
