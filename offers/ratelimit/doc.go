// Package ratelimit limits the rate of framework calls with token buckets. If a principal has a configured rate, all of
// its frameworks share one bucket. Every other framework has its own bucket, and also draws from one bucket that all of
// those frameworks share.
//
// A call over the limit is rejected with the time to wait. It has no effect and consumes no token. Calls are never
// queued, because the leader would then have to store calls that the client can simply retry. Buckets are not
// replicated, so a new leader starts with full ones.
//
// In contrast, Mesos limits only principals that use its native protocol, and its capacity is a queue length.
package ratelimit
