package output

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
)

func TestLineEscapesArgumentsOfEveryType(t *testing.T) {
	const hostile, want = "a\x1b[2J\n\u009b\x9b\u202eé", `a\x1b[2J\n\u009b\x9b\u202eé`
	type name string
	for _, arg := range []any{hostile, name(hostile), errors.New(hostile), []byte(hostile)} {
		var out strings.Builder
		(&Printer{W: &out}).Line("%s %*s %.1f", arg, 3, "x", 0.25)
		if got := out.String(); got != want+"   x 0.2\n" {
			t.Errorf("%T: got %q", arg, got)
		}
	}
	if got := EscapeLines("a\n\tb\r\x1b"); got != "a\n\tb"+`\r\x1b` {
		t.Errorf("got %q", got)
	}
}

func TestJSONEscapesControlCharactersWithoutChangingTheValue(t *testing.T) {
	const value = "\x1b\x7f\u009b\u202e\né"
	var out strings.Builder
	if err := WriteJSON(&out, value, ""); err != nil {
		t.Fatal(err)
	}
	var decoded string
	err := json.Unmarshal([]byte(out.String()), &decoded)
	if err != nil || decoded != value || out.String() != `"\u001b\u007f\u009b\u202e\né"`+"\n" {
		t.Errorf("escaped JSON %q decodes to %q (error %v), want control characters escaped and the value unchanged",
			out.String(), decoded, err)
	}
}
