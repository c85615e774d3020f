// Package host manages a node's connections and allows only cluster members to open and serve streams.
//
// On each new connection, both sides exchange certificates to prove that they belong to the same cluster. Each stream
// starts with a status byte that accepts or rejects the dialer. Unauthenticated peers can only request to join, and the
// resources that they can use are limited. Members may also have a side connection, which is a second connection for
// small, latency-sensitive messages.
//
// A Host reports connection state to the directory and sends Events to its user. It does not choose which peers to
// connect to.
package host
