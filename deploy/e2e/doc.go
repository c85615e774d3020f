// Package e2e tests the muster binary end to end, with real daemons, real containers, third-party clients and crashes.
// It needs bin/muster and bin/clients, which `make test` builds first.
package e2e
