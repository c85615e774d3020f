package outputs

import "testing"

func TestFilesWithoutLimitsAreNotWatched(t *testing.T) {
	if files := (Rules{}).Files("/", "/", nil); files != nil {
		t.Errorf("%v", files)
	}
}
