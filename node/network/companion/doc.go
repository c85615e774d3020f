// Package companion runs processes that serve traffic and must outlive the daemon: muster-net and the ingress proxy.
//
// The daemon runs a Supervisor, which starts the process, adopts it after a restart of the daemon, restarts it if it
// exits, and replaces it if the binary or the arguments have changed. The process itself calls Attach, opens its
// sockets through the returned Process, and calls Ready. A replacement inherits the sockets of its predecessor, so no
// connection attempt or datagram is rejected during an upgrade.
//
// The package is linked into muster-net and must stay small.
package companion
