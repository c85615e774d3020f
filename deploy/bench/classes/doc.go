// Package classes measures how services and batch jobs share the CPUs of one node. It consists of Go benchmarks and a
// test with the tag "classes", and needs root.
package classes
