// Package route defines the ingress routes of the network map. It is a separate package so that the service scheduler
// can use routes without importing netmap, which does file I/O.
package route
