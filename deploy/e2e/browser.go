package e2e

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"muster/deploy/e2e/browser"
)

// OpenBrowser opens a browser window. If MUSTER_PICTURES names a directory, a final screenshot is saved there.
func OpenBrowser(t *testing.T, width, height int) *browser.Browser {
	b, err := browser.Start(context.WithoutCancel(t.Context()), width, height) // the browser must live until cleanup
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if dir := os.Getenv("MUSTER_PICTURES"); dir != "" {
			if err := b.Screenshot(filepath.Join(dir, t.Name()+".png")); err != nil {
				t.Log(err)
			}
		}
		if err := b.Close(); err != nil {
			t.Error(err)
		}
	})
	return b
}
