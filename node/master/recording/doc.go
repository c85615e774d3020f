// Package recording writes the inputs of the leader's scheduling state machine to files and reads them back. Writing
// happens in a separate goroutine, so it never delays scheduling. A write failure stops the recording but does not
// affect the leader.
package recording
