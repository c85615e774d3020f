// Package rolloutclient is the CLI's client for rollouts to nodes. It reads their policy from flags, starts and
// controls them, and follows their progress.
package rolloutclient
