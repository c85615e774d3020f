package mesos

import (
	"strings"
	"testing"
)

func TestParseBytesUsesPowersOf1024(t *testing.T) {
	for text, want := range map[string]int64{
		"0": 0, "0B": 0, "7b": 7, "4KB": 4096, "2GB": 2 << 30, " 1TB ": 1 << 40, "8388607TB": 8388607 << 40,
		"64MB": 64 << 20, "64 MB": 64 << 20, "64mb": 64 << 20, "64M": 64 << 20, "64MiB": 64 << 20,
		"1.5 GB": 3 << 29, ".5k": 512, "1.7GB": 1825361101, "+1KB": 1024, "1\u00a0KB": 1024,
	} {
		if got, err := ParseBytes(text); err != nil || got != want {
			t.Errorf("%q: got %d, %v, want %d", text, got, err, want)
		}
	}
}

func TestParseBytesRejectsInvalidSizes(t *testing.T) {
	for text, want := range map[string]string{
		"": `"" is not a size`, "GB": `"GB" is not a size`, "-1MB": `"-1MB" is not a size`, "1e3MB": `"1e3MB" is not a size`,
		"NaN MB": `"NaN MB" is not a size`, "Inf MB": `"Inf MB" is not a size`, "64 MB 3": `"64 MB 3" is not a size`,
		"1,5GB": `"1,5GB" is not a size`, "64i": `"64i" is not a size in B, KB`, "64km": `"64km" is not a size in B, KB`,
		"64": "a size needs a unit, such as 64MB", "8388608TB": `size "8388608TB" is too large`,
		strings.Repeat("9", 400) + "B": "is too large",
	} {
		if got, err := ParseBytes(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20q: got %d, %v, want %s", text, got, err, want)
		}
	}
}
