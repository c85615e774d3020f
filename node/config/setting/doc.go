// Package setting parses human-written settings into the fields of a struct. The struct tags are the only place where a
// setting's name, default, unit and help text are defined.
package setting
