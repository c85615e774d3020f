//go:build cgo && crashpoints

package shim

// #cgo CFLAGS: -DCRASHPOINTS
import "C" // enables the crash points in keep.c
