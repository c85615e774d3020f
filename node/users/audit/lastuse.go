package audit

import (
	"bytes"
	"time"
)

// LastUse returns the time of the latest request with an API token, or the zero time. entries are those of Store. It
// avoids decoding them, because a pipeline has thousands.
func LastUse(entries map[string][]byte, tokenID string) (last time.Time) {
	field := []byte(`"token":"` + tokenID + `"`)
	for _, value := range entries {
		if !bytes.Contains(value, field) {
			continue
		}
		_, text, _ := bytes.Cut(value, []byte(`"time":"`))
		text, _, _ = bytes.Cut(text, []byte(`"`))
		if at, err := time.Parse(time.RFC3339, string(text)); err == nil && at.After(last) {
			last = at
		}
	}
	return last
}
