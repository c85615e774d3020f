// Package cluster tests joining, elections, NAT traversal and recovery, end to end.
package cluster
