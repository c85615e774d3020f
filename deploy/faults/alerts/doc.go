// Package alerts tests that a real Prometheus with the shipped rules reports every kind of fault. The test needs root,
// takes 10 to 20 minutes, and has the build tag soak.
package alerts
