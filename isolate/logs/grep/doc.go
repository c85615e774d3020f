// Package grep finds the lines of a log that match a regular expression.
//
// Package regexp examines each byte at about 30 MB/s. Most patterns contain text that every match must have, so this
// package searches whole blocks for that text first, and runs the expression only on the lines that have it.
package grep
