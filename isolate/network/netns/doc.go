// Package netns creates network namespaces that outlive the process that created them. Each is kept alive by a bind
// mount on a file, until it is released or the machine reboots.
package netns
