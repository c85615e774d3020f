package simulation

import (
	"runtime/debug"
	"testing"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(800) // the simulations allocate much and retain little
	m.Run()
}
