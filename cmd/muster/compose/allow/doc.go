// Package allow computes the node settings that a Compose project lacks, and the command that adds them. It does no I/O.
package allow
