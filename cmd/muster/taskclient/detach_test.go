package taskclient

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestKeysAreParsed(t *testing.T) {
	for given, want := range map[string]string{
		"": "", "ctrl-p,ctrl-q": "\x10\x11", "Ctrl-]": "\x1d", "ctrl-@": "\x00", "~,.": "~.", "x": "x", "ctrl-\\,A": "\x1cA",
	} {
		if keys, err := ParseKeys(given); err != nil || string(keys) != want {
			t.Errorf("%q is %q, %v", given, keys, err)
		}
	}
	for _, bad := range []string{",", "ctrl-", "ctrl-1", "ctrl-ab", "ab", "a,,b", "é", " "} {
		if keys, err := ParseKeys(bad); err == nil || !strings.Contains(err.Error(), "detach-keys") {
			t.Errorf("%q is %q, %v", bad, keys, err)
		}
	}
}

func TestDetacherPassesInputUntilDetachKeys(t *testing.T) {
	for _, row := range []struct {
		keys, typed, read string
		detached          bool
	}{
		{"ab", "xxabyy", "xx", true},
		{"ab", "aab", "a", true},
		{"ab", "axb", "axb", false},
		{"ab", "xa", "xa", false},
		{"aab", "aaab", "a", true},
		{"abac", "ababac", "ab", true},
		{"abac", "abaabac", "aba", true},
		{"q", "q", "", true},
		{"ab", "", "", false},
	} {
		for name, from := range map[string]io.Reader{
			"at once": strings.NewReader(row.typed), "by byte": iotest.OneByteReader(strings.NewReader(row.typed)),
			"with the end": iotest.DataErrReader(strings.NewReader(row.typed)),
		} {
			called := false
			d := &detacher{from: from, keys: []byte(row.keys), detach: func() { called = true }}
			got, err := io.ReadAll(d)
			if string(got) != row.read || called != row.detached || errors.Is(err, errDetached) != row.detached {
				t.Errorf("%s: input %q with detach keys %q: read %q, detached %v, error %v; want %q, detached %v",
					name, row.typed, row.keys, got, called, err, row.read, row.detached)
			}
		}
	}
}
