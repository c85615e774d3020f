package versus

import (
	"path/filepath"
	"slices"
	"testing"

	"muster/isolate/isolatetest"
)

func TestRequestsAfterUploadsDoNotDependOnProjectSize_Long(t *testing.T) {
	isolatetest.NeedRoot(t)
	muster, err := filepath.Abs("../../../bin/muster")
	if err != nil {
		t.Fatal(err)
	}
	all, err := UpRequests(t.Context(), muster, 3, 30)
	if err != nil {
		t.Fatal(err)
	}

	small, large := slices.Sorted(slices.Values(all[0].After)), slices.Sorted(slices.Values(all[1].After))
	if len(all[0].Before) == 0 || !slices.Equal(small, large) {
		t.Errorf("got %q for 3 services and %q for 30, want the same requests after an upload", small, large)
	}
}
