// Command bare prints what libcontainer alone takes for a container, in ms of CPU time: the least that muster could, for make bench. One warm
// process makes them all, on a root that is ready. They have a task's namespaces and cgroups, and /proc, but no
// sandbox, seccomp filter, shim, or record that outlives this process.
package main
