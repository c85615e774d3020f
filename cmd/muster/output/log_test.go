package output

import (
	"cmp"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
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

func TestUnfinishedLinesAppearWithoutMixing(t *testing.T) {
	// A step is a writer's name with its output, "wait" for a long pause, or "flush" for the end of both writers.
	for steps, want := range map[string]string{
		"a=x":                              "",
		"a=x,wait":                         "a|x",
		"a=x,wait,a=y":                     "a|xy",
		"a=x,wait,a=y\nz":                  "a|xy\n",
		"a=x,wait,flush":                   "a|x\n",
		"a=x,b=1\n,a=y\n":                  "b|1\na|xy\n",
		"a=x,wait,b=1\n,a=y\n":             "a|x\nb|1\na|y\n",
		"a=x,wait,b=1\n,a=\r\n\ny\n":       "a|x\nb|1\na|\na|y\n",
		"a=x,b=1,wait,flush":               "a|x\nb|1\n",
		"a=x\xe2\x82,wait,b=1\n,a=\xac\n":  "a|x\nb|1\na|€\n",
		"a=x\x1b[3,wait,b=1\n,a=1my,flush": "a|x\nb|1\na|\x1b[31my\n",
	} {
		var out strings.Builder
		var shared SharedOutput
		writers := map[string]*LogWriter{
			"a": {To: &out, Shared: &shared, Prefix: "a|"}, "b": {To: &out, Shared: &shared, Prefix: "b|"},
		}
		now := time.Unix(1, 0)
		for step := range strings.SplitSeq(steps, ",") {
			var err error
			switch name, text, _ := strings.Cut(step, "="); name {
			case "wait":
				now = now.Add(UnfinishedLineDelay)
			case "flush":
				err = errors.Join(writers["a"].Flush(), writers["b"].Flush())
			default:
				_, err = writers[name].Write([]byte(text))
			}
			for _, name := range slices.Sorted(maps.Keys(writers)) {
				err = errors.Join(err, writers[name].PrintUnfinished(now))
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if out.String() != want {
			t.Errorf("%q: got %q, want %q", steps, out.String(), want)
		}
	}
}

func TestMessageBreaksOnlyTheLineOfItsOwnDestination(t *testing.T) {
	name := filepath.Join(t.TempDir(), "log")
	open := func(name string) *os.File {
		f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { f.Close() })
		return f
	}
	var shared SharedOutput
	w := LogWriter{To: open(name), Shared: &shared}
	unfinished := func(text string) error {
		_, err := w.Write([]byte(text))
		return errors.Join(err, w.PrintUnfinished(time.Unix(1, 0)), w.PrintUnfinished(time.Unix(9, 0)))
	}
	note := func(to *os.File) error {
		return shared.Do(to, func() error {
			_, err := to.WriteString("note\n")
			return err
		})
	}

	err := errors.Join(unfinished("a"), note(open(name+".other")), unfinished("b"), note(open(name)), unfinished("c"),
		shared.Finish())
	got, readErr := os.ReadFile(name)
	if err != nil || readErr != nil || string(got) != "ab\nnote\nc\n" {
		t.Errorf("got %q, %v, %v", got, err, readErr)
	}
}
