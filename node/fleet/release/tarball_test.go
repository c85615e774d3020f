package release_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/fstest"

	"muster/node/fleet/release"
	"muster/node/fleet/release/releasetest"
)

func TestInspectAcceptsOnlyCompleteReleases(t *testing.T) {
	manifest := &fstest.MapFile{Data: []byte(`{"version": "1.2.0+ab-dirty", "architecture": "arm64", "later": 1}`)}
	for want, files := range map[string]fstest.MapFS{
		"arm64 0} <nil>":            {"m/release.json": manifest, "m/bin/muster": {}},
		"use a Linux tarball":       {"m/bin/muster": {}},
		"bin/muster in the tarball": {"m/release.json": manifest, "m/bin/muster/x": {}},
		"not a semantic version":    {"m/release.json": {Data: []byte(`{}`)}, "m/bin/muster": {}},
	} {
		tarball, err := releasetest.Archive(files)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(release.Inspect(bytes.NewReader(tarball))); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
