package releases

import (
	"testing"

	"muster/deploy/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
