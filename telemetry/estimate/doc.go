// Package estimate predicts the peak usage of a node's tasks during the next hour, so that the rest of their allocation
// can be offered as revocable resources. A Node stores the tasks' usage history in bounded memory, and an Estimator
// predicts from that history.
//
// The package is deterministic: it does no I/O, starts no goroutines and reads no clock.
package estimate
