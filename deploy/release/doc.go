// Package release identifies and builds the last release, from which the upgrade tests and the fault runs start.
package release
