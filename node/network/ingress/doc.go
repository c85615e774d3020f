// Package ingress publishes services on the nodes that have the setting ingress. This package is the daemon's part: it
// keeps the proxy process running and supplies it with certificates. See DESIGN.md.
package ingress
