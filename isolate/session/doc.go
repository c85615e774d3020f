// Package session names the built-in commands of a debug session. A client puts one in CommandInfo.value.
package session
