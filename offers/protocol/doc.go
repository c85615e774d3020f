// Package protocol holds the internal messages that muster nodes exchange: between agent and master, between gateway
// and master, and in the view stream that the leader sends to its peers.
package protocol
