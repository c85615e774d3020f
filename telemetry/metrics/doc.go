// Package metrics holds the daemon's own metrics. A package declares each metric once in a Set, under the name that
// Mesos uses. The Set serves them in two formats: Mesos's flat snapshot and the Prometheus exposition format. There is
// no global registry: the caller creates a Set and passes it to each package.
package metrics
