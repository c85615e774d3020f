// Package client is a client for a node's Mesos v1 API. It covers framework sessions, operator calls and event streams,
// and muster's own JSON and file endpoints. The CLI and the tests are built on it. Calls are never retried and
// reconnecting is up to the caller, except in Run, which keeps a framework subscribed.
package client
