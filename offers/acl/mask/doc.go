// Package mask hides the parts of definitions and tasks that commonly hold passwords: commands, the values of
// environment variables and of some labels, and the credentials and queries of URIs. Applies decides for whom, and the
// other functions decide what is hidden. They never modify their arguments.
//
// Names and references to secrets stay visible.
package mask
