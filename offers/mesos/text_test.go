package mesos_test

import (
	"strings"
	"testing"

	"muster/offers/mesos"
)

func TestTextDecodesBOMAndUTF16(t *testing.T) {
	for saved, want := range map[string]string{
		"a: ä\n": "a: ä\n", "\uFEFFa: ä\n": "a: ä\n", "": "",
		"\xFF\xFEa\x00:\x00\xE4\x00": "a:ä", "\xFE\xFF\x00a\x00:\x00\xE4": "a:ä",
		"\xFF\xFEa\x00b": "a\uFFFD", "\xFF\xFE\x00\xD8": "\uFFFD", "\xFF\xFE": "", "a": "a",
		"\x08\xFF\x00": "\x08\xFF\x00", "\uFEFF\xE4": "\xE4", // callers pass protobuf, and report invalid UTF-8
	} {
		if got := string(mesos.Text([]byte(saved))); got != want {
			t.Errorf("%q: %q, want %q", saved, got, want)
		}
	}
}

func TestUnmarshalSettingRejectsUnknownFields(t *testing.T) {
	read := func(text string) error {
		return mesos.UnmarshalSetting(text, new(mesos.DeviceWhitelist))
	}
	if err := read("\uFEFF" + `{"allowed_devices":[{"device":{"path":"/dev/fuse"},"access":{"read":true}}]}`); err != nil {
		t.Error(err)
	}
	for text, want := range map[string]string{
		`{"devices":[]}`: "field 'devices': unknown",
		`{"allowed_devices":[{"device":{"path":"/dev/fuse"},"access":{"raed":true}}]}`: "field 'allowed_devices[0].access.raed': unknown",
	} {
		if err := read(text); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
}
