// Package relay puts a node's API behind a link with a long round trip, and counts the requests, round trips and bytes
// that cross it. It delays a byte stream instead of packets, so it has no slow start and no loss.
package relay
