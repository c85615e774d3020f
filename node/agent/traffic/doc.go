// Package traffic infers from a task's TCP sockets whether the task accepts connections, and whether it has requests in
// progress. It reads only the kernel's counters, and never connects to the task.
package traffic
