// Package volume has the commands that work on volumes of every kind and on the trash: list, rm and undelete. It also
// provides the --erase flag of the other commands that delete volumes.
package volume
