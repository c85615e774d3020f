// Package sandbox lays out, creates and deletes the working directories of containers.
//
// A container can modify anything in its sandbox, even while the sandbox is being set up again or deleted. All access
// therefore goes through an os.Root, so that symbolic links cannot lead outside. A sandbox that contains a mount point
// is never deleted.
package sandbox
