// Package releasetest builds release tarballs for tests and benchmarks.
package releasetest
