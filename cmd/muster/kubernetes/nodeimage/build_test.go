package nodeimage

import (
	"os"
	"strings"
	"testing"
)

func TestParseVersionNormalizesOrRejects(t *testing.T) {
	for text, want := range map[string]string{
		"1.34.3": "v1.34.3", "v1.35.0-rc.1": "v1.35.0-rc.1", "v1.33.0+vendor.1": "v1.33.0",
		"v1.32.9": "", "1.34": "", "latest": "", "v1.34.3/../x": "", "": "",
	} {
		if got, err := ParseVersion(text); got != want || (err != nil) != (want == "") {
			t.Errorf("ParseVersion(%q) = %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestBuildNamesAllMissingBinaries(t *testing.T) {
	_, _, err := Build(t.Context(), t.TempDir(), "muster")
	if want := strings.Join(releaseBinaries, ", "); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("error = %v, want %q", err, want)
	}
}

func TestOldToolsAreRejected(t *testing.T) {
	for output, ok := range map[string]bool{
		"tini version 0.1.5_catatonit": false, "tini version 0.1.7_catatonit": true, "nftables v0.1.10": true, "": false,
	} {
		dir := t.TempDir()
		if err := os.WriteFile(dir+"/tool", []byte("#!/bin/sh\necho "+output), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := checkToolVersion(dir, "tool", "0.1.7"); (err == nil) != ok {
			t.Errorf("%q: got %v", output, err)
		}
	}
}
