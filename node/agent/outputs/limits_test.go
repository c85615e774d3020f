package outputs

import "testing"

func TestFilesWithoutLimitsAreNotWatched(t *testing.T) {
	if files := (Rules{}).Files("/", "/", nil); files != nil {
		t.Errorf("Files() without limits = %v, want nil", files)
	}
}
