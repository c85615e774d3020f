package matrix

import (
	"flag"
	"slices"
	"testing"

	"muster/deploy/e2e"
)

func TestMain(m *testing.M) {
	flag.StringVar(&e2e.Binary, "muster", e2e.Binary, "absolute path of the binary under test")
	e2e.Main(m)
}

func TestDataLoss_Long(t *testing.T) {
	light := slices.DeleteFunc(slices.Clone(kinds), func(k kind) bool { return k.server })
	runMatrix(t, light, func(op operation) bool { return op.inCI })
}
