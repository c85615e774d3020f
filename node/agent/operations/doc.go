// Package operations applies the leader's offer operations to an agent's resources. It changes reservations, and
// creates and destroys persistent volumes.
package operations
