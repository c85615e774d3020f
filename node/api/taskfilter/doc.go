// Package taskfilter defines the query parameters with which a client of GET_TASKS lets the node select the tasks. It
// does no I/O and checks no permissions. A node of 0.7.0 ignores the parameters, so clients still check each task.
package taskfilter
