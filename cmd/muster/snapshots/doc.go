// Package snapshots has the subcommands of `muster cluster snapshot` that work on every operating system.
package snapshots
