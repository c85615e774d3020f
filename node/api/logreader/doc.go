// Package logreader selects and follows the output files of one agent: it finds the period, the tail and the matches,
// and sorts the lines of several files by time. It holds one block of output at a time, and leaves access checks to its
// Source. See node/api/logapi/DESIGN.md.
package logreader
