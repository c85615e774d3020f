// Package e2e tests the muster binary end to end, with real daemons, real containers, third-party clients and crashes.
// It needs bin/muster and bin/clients, which `make test` builds first. Tests whose names end in _Long run in
// `make test-long`, which also provides bin/libmesos.so and bin/java.
package e2e
