// Package proxy is the ingress process. It serves the routes of the network map over HTTP, HTTPS and plain TCP.
// It reads the map and the certificates from files, so it keeps working while the daemon is down.
package proxy
