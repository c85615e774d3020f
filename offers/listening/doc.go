// Package listening defines the labels with which a scheduler learns whether a task has opened its TCP ports. They take
// the place of a health check while a service that has none is updated.
package listening
