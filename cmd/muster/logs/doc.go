// Package logs prints the output of tasks. A command lists its tasks as sources, and a Printer requests them as one
// stream, which the nodes select, merge and follow. The Printer formats the lines, and holds the positions from which
// it resumes after a failure. It also merges a service's access logs from all ingress nodes.
package logs
