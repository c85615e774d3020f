// Package exposed defines the records through which Kubernetes Services enter the network map, and decides which
// published ports and ingress hosts conflict. It does no I/O.
package exposed
