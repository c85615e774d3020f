//go:build release

package apps

import (
	"flag"
	"os"
	"testing"

	"muster/deploy/e2e"
)

// selectionVariable passes the flag to the isolated process.
const selectionVariable = "APPS"

var selection = flag.String("apps", os.Getenv(selectionVariable), "run only the set-ups that match this `regexp`")

func TestCatalogueInMuster(t *testing.T) { runSelected(t, startCluster) }

func runSelected(t *testing.T, start startFunc) {
	e2e.NoError(t, os.Setenv(selectionVariable, *selection))
	runCatalogue(t, *selection, start)
}
