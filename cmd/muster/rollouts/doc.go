// Package rollouts implements the flags, subcommands and waiting that all node rollouts share, and the commands
// `muster node restart` and `muster node reboot`.
package rollouts
