// Package state holds the read-only view of an agent that the API and other components use.
//
// The agent's event loop publishes an immutable copy of each entry when it changes. Readers take a consistent snapshot
// of all entries without involving the loop.
package state
