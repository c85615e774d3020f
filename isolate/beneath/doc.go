// Package beneath safely opens and removes files in a directory whose owner can rename or replace any entry at any
// time, as a task can in its sandbox. It resolves paths from a root that only the host can modify, and never follows
// symlinks.
package beneath
