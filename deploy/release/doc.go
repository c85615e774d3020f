// Package release identifies and builds the last release, from which the upgrade tests and the fault runs start.
// It also lists the benchmarks that are compared with that release.
package release
