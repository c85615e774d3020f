// Package restore chooses the volumes and the data for a user's restore, attachment or manual backup, so that all
// volumes of a writer are from one instant. It does no I/O and reads no clock. If a decision depends on stored backups,
// it returns what the caller has to fetch.
package restore
