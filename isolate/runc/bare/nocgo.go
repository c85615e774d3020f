//go:build !cgo

package main

import "log"

func main() { log.Fatal("bare: libcontainer needs cgo: build with CGO_ENABLED=1") }
