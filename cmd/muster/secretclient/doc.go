// Package secretclient is the CLI's client for secrets and configs. It reads their content from files or the terminal,
// and stores it in the cluster.
package secretclient
