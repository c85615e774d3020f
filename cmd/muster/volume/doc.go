// Package volume implements the commands that work on volumes of every kind and on the trash: list, rm and undelete.
package volume
