//go:build !cgo

package main

func start() {} // a binary built without cgo cannot act as a shim
