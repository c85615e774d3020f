// Command bare measures the CPU time, in milliseconds, that libcontainer alone needs for one container. make bench uses
// it as the lower bound for muster. One warm process creates all containers on a prepared root. They have a task's
// namespaces, cgroups and /proc, but no sandbox, seccomp filter, shim or persistent state.
package main
