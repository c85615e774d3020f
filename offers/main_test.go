package offers

import (
	"runtime/debug"
	"testing"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // the simulations allocate much and retain little
	m.Run()
}
