// Package kernelfile reads small files in /proc and in cgroups with three system calls. Package os needs about three
// times as many, because it measures each file and registers it with the runtime's poller.
package kernelfile
