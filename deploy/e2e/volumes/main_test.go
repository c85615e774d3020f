package volumes

import (
	"fmt"
	"os"
	"testing"

	"muster/deploy/e2e"
)

func TestMain(m *testing.M) {
	if os.Getenv(csiPluginNode) != "" {
		fmt.Fprintln(os.Stderr, runCSIPlugin())
		os.Exit(1)
	}
	e2e.Main(m)
}
