// Package fsuser performs file operations with the permissions of a task's user. Files are read only if the user may
// read them, new files belong to the user, and a symlink cannot give access to anything that the user could not reach.
// The daemon's other threads keep their own permissions.
package fsuser
