// Package volume locates, creates, verifies and destroys the directories of persistent volumes and group volumes.
//
// A Store records the identity of each volume's directory and the mount point of each disk. A directory that no
// longer matches its record is not given to a task, re-created or deleted. Nothing here follows a symbolic link that
// a task has left in a volume.
package volume
