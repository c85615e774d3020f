// Package recording writes the inputs of the leader's core to files and reads them back. Writing happens in a separate
// goroutine, so it never delays the core. A write failure ends the recording but not the leadership.
package recording
