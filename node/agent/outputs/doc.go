// Package outputs keeps the output files of running containers within their size limits. It polls each file with one
// lstat per second, more often if the file grows fast, and rotates full files with isolate/logs. A file that is
// empty or has not changed for ten seconds is polled only once a minute, until inotify reports a change in its
// directory.
//
// A file can therefore exceed its limit by one second of output at first, and by 0.1 s of output once it is polled more
// often. Rotation keeps no more than the configured amount. A container's files are also checked when it starts or is
// recovered, and for up to a minute after it exits. Unlike in Mesos, whose default logger does not rotate, limits
// are on by default, so that one verbose task cannot bring down a node.
package outputs
