// Package gauges emits the metrics of a cluster, a node and its machine under the names that Mesos tools expect.
package gauges
