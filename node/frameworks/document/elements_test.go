package document

import (
	"strings"
	"testing"
)

func TestRequestWithTooManyElementsIsRejected(t *testing.T) {
	schema := Schema{
		ExpectsString: func([]string) bool { return false },
		UnknownFields: func(map[string]any) []UnknownField { return nil },
	}
	for name, body := range map[string]string{
		"list":    "args: [" + strings.Repeat("a,", 200_000) + "]",
		"aliases": "a: &a [" + strings.Repeat("a,", 1000) + "]\nb: [" + strings.Repeat("*a,", 1000) + "]",
	} {
		if _, err := schema.ParseRequest([]byte(body)); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}
