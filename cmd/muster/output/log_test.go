package output

import (
	"cmp"
	"strings"
	"testing"
)

func TestOnlyColorsOfALogReachATerminal(t *testing.T) {
	for text, want := range map[string]string{
		"\x1b[1;31mé\t\r\n":      "\x1b[1;31mé\t\r\n" + resetColors,
		"\x1b[2J\x1b]0;title\a":  `\x1b[2J\x1b]0;title\a`,
		"a\rb\u009b2J\x1b[>4;2m": `a\rb\u009b2J\x1b[>4;2m`,
	} {
		if got := escapeLog(text); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		var pipe strings.Builder
		w := LogWriter{To: &pipe}
		if _, err := w.Write([]byte(text)); cmp.Or(err, w.Flush()) != nil || pipe.String() != text {
			t.Errorf("a pipe got %q, want %q", pipe.String(), text)
		}
	}
}

func TestSplitSequencesWaitForTheirEnd(t *testing.T) {
	for text, want := range map[string]int{"a\x1b": 1, "a\x1b[31": 1, "a\xe2\x82": 1, "a\r": 1, "a€": 4, "\x1b[m": 3} {
		if got := completeLength([]byte(text)); got != want {
			t.Errorf("%q: got %d, want %d", text, got, want)
		}
	}
}
