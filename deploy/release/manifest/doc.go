// Manifest prints the file release.json of a tarball that is built from this source tree:
//
//	manifest VERSION ARCHITECTURE
package main
