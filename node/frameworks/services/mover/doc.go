// Package mover runs the volume worker of package transfer on the leader. It supplies the goroutines, timers and mesh
// streams, and passes uploads on. It makes no decisions about volumes.
package mover
