package mesos

import "testing"

func TestParseBytesAcceptsMesosFormat(t *testing.T) {
	for text, want := range map[string]int64{"0B": 0, "1B": 1, "4KB": 4096, "64MB": 64 << 20, "2GB": 2 << 30, " 1TB ": 1 << 40} {
		if got, err := ParseBytes(text); err != nil || got != want {
			t.Errorf("%q: %d %v", text, got, err)
		}
	}
	for _, text := range []string{"", "2", "GB", "-1MB", "1.5GB", "1 MB", "1mb", "9999999999TB"} {
		if got, err := ParseBytes(text); err == nil {
			t.Errorf("%q: %d", text, got)
		}
	}
}
