// Package logs prints the output of tasks. A command lists its tasks as sources, and a Printer reads, filters, merges
// and follows them. Containers write directly to their files, so the order between two streams and the times of lines
// come from the node's samples of the files' lengths. A Printer also merges a service's access logs from all ingress
// nodes.
package logs
