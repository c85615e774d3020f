// Package mesos holds the messages of the Mesos v1 API, generated from the .proto files in this directory, and
// implements the JSON encoding that Mesos clients expect. muster also uses these types internally for offers, tasks,
// agents and frameworks.
package mesos

//go:generate sh ../generate.sh
