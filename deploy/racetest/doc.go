// Racetest runs `go test -race`. The race detector itself occasionally crashes, even in packages whose tests pass
// thousands of times. Racetest reruns those packages once, and reports that it has done so.
//
//	go run ./deploy/racetest [-flag=value …] PACKAGE…
package main
