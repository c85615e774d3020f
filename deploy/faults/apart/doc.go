// Package apart runs a program in its own network and mount namespaces. Several runs can coexist, and their devices and
// mounts disappear when they exit.
package apart
