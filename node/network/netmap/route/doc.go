// Package route defines the ingress routes of the network map. It is separate from netmap, which reads files, so that
// the service scheduler can import it.
package route
