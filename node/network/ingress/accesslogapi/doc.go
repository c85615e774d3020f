// Package accesslogapi serves the ingress's access logs to the users who may read a service's output. It is separate
// from package accesslog, which also runs in the proxy process.
package accesslogapi
