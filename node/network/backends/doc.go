// Package backends derives the services of the network map from the leader's view of the tasks. A Tracker recomputes
// only the backends whose inputs have changed. It does no I/O and reads no clock.
package backends
