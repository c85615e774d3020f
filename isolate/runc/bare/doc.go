// Command bare measures the CPU time, in milliseconds, that libcontainer alone needs to run one container. `make bench`
// uses the result as a lower bound for muster. A single process creates all containers, on a root file system that is
// prepared in advance. The containers have the same namespaces, cgroups and /proc as a task, but no sandbox, seccomp
// filter, shim or persistent state.
package main
