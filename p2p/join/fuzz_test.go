package join

import (
	"bytes"
	"testing"

	"muster/p2p/host"
)

func FuzzAdmission(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x0d{\"name\":\"a\"}"))
	f.Add([]byte("\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, raw []byte) {
		var request admitRequest
		var response admitResponse
		_ = host.ReadFrame(bytes.NewReader(raw), maxAdmission, &request)
		if host.ReadFrame(bytes.NewReader(raw), maxAdmission, &response) == nil && response.Refusal != nil {
			if text := response.Refusal.Err().Error(); len(text) > 4<<10 {
				t.Errorf("the rejection has %d bytes, want at most 4 KiB", len(text))
			}
		}
	})
}
