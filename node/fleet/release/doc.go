// Package release reads release tarballs, and defines the API through which a cluster is upgraded to them. The CLI and
// the daemon share it.
package release
