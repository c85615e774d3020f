// Package job implements the "muster job" commands.
package job
