package csi

import (
	"strconv"
	"strings"
	"testing"
)

func TestSizeFlagUsesPowersOf1024(t *testing.T) {
	for text, want := range map[string]int64{"": 0, "512": 512 << 20, "1.5": 3 << 19, "10GiB": 10 << 30, "10GB": 10 << 30} {
		if got, err := parseSize(text); err != nil || got != want {
			t.Errorf("%q: got %d, %v, want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"0", "-1", "NaN", "9999999TiB", "ten"} {
		if got, err := parseSize(text); err == nil || !strings.HasPrefix(err.Error(), "--size "+strconv.Quote(text)) {
			t.Errorf("%q: got %d, %v, want an error with the flag and the value", text, got, err)
		}
	}
}
