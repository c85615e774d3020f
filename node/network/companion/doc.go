// Package companion runs helper processes that serve traffic and must outlive the daemon: muster-net and the ingress
// proxy.
//
// In the daemon, a Supervisor starts the process, or reconnects to it if it is already running. The Supervisor restarts
// the process if it exits, and replaces it if the binary or the arguments have changed.
//
// The process itself calls Attach, opens its sockets through the returned Process, and calls Ready. A replacement
// inherits the sockets of the old process, so no connection attempt or datagram is rejected during an upgrade.
//
// The package is linked into muster-net and must stay small.
package companion
