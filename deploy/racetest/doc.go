// Racetest runs `go test -race`. The race detector itself occasionally crashes in packages whose tests otherwise pass
// thousands of times. Racetest reruns only those packages, once, and reports that it did.
//
//	go run ./deploy/racetest [-flag=value …] PACKAGE…
package main
