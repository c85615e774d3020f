// Package logstream defines the request and the frames of the stream of task output. Clients and nodes use the same
// format, and so do nodes and agents. deploy/docs/reference/api.md describes it.
package logstream
