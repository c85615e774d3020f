// Package bubble runs simulations of whole clusters in virtual time.
//
// All timers of a synctest bubble share one context of the race detector (runtime/time.go, unlockAndRun), which crashes
// if two threads use it concurrently (go.dev/issue/78156). That is likely in a bubble with many goroutines and timers.
package bubble
