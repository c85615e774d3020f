// Package driver implements the native methods of org.apache.mesos: the v0 scheduler and executor drivers, and the v1
// Mesos interface. It receives calls and returns callbacks as bytes, and knows only the names of Java classes and
// methods.
package driver
