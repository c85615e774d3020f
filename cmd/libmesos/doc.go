// Libmesos builds libmesos.so, which implements the native methods of org.apache.mesos on top of muster's HTTP API.
// Spark and other Java frameworks load it in place of Mesos's library. java.c passes calls and callbacks between Java
// and Go, natives.c declares the native methods, and package driver implements them.
package main

func main() {} // a shared library must have a main function, but it is never called
