// Package allocator holds the messages in which the operator API reports frameworks' responses to inverse offers.
package allocator
