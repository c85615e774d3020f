// Package kubernetes tests unmodified Kubernetes on muster, end to end.
package kubernetes
