// Package backends derives the services of the network map from the leader's view of the tasks. It does no I/O and
// reads no clock.
package backends
