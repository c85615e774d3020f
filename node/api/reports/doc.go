// Package reports serves the read-only endpoints under /muster/v1 that describe a node and its view of the cluster.
package reports
