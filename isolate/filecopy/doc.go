// Package filecopy copies files between machines as a tar stream, with the path rules of `docker cp`. The CLI runs one
// end, and a helper inside the container runs the other. It never trusts an archive.
package filecopy
