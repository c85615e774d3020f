// Package history records the externally visible behaviour of a cluster under faults. Records are kept in memory and
// written to a file as JSON lines, so that they can be checked again later.
package history
