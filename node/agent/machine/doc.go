// Package machine determines a node's resources and attributes from its configuration and by detection. It also applies
// checkpointed reservations and volumes to the resources.
package machine
