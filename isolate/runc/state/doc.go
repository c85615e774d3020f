// Package state defines the on-disk protocol between a driver and its shims: one directory per container, which stays
// readable if either of them dies. It does not link libcontainer, so that the daemon does not either.
//
//	task.json   written by the driver before the start; the container exists once this file does
//	lock        locked by the starter and then by the shim; contains the holder's PID
//	start.json  written just before the command runs
//	exit.json   written by the shim after the container exits, before its cgroups are removed
//	tmp         the container's /tmp
//	io          attach socket, if the container has a terminal or streams
//	nested      one empty file for each nested container, named by its ID
package state
