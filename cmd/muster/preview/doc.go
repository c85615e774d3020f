// Package preview shows the effects of a change in the same way for all commands: the fields that differ, and the
// nodes that are affected.
package preview
