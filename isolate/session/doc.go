// Package session names the built-in commands of a debug session. A client puts one in CommandInfo.value. A node of an
// earlier release finds no such executable, so it never runs a command with some of its options missing.
package session
