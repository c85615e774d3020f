package output

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"sync"
	"unicode/utf8"

	"golang.org/x/term"
)

const resetColors = "\x1b[0m"

var (
	harmless   = regexp.MustCompile(`\x1b\[[0-9;:]{0,64}m|\r\n`) // a color sequence, or the end of a line
	unfinished = regexp.MustCompile(`(\x1b(\[[0-9;:]{0,64})?|\r)$`)
)

// IsTerminal reports whether w is a terminal.
func IsTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// EscapeLog prepares a task's output for w. For a terminal, it escapes all control sequences other than colors, and
// resets the colors at the end. Files and pipes get the exact bytes.
func EscapeLog(w io.Writer, text string) string {
	if !IsTerminal(w) {
		return text
	}
	return escapeLog(text)
}

func escapeLog(text string) string {
	var out strings.Builder
	from := 0
	for _, at := range harmless.FindAllStringIndex(text, -1) {
		out.WriteString(EscapeLines(text[from:at[0]]) + text[at[0]:at[1]])
		from = at[1]
	}
	out.WriteString(EscapeLines(text[from:]))
	if strings.Contains(out.String(), "\x1b") {
		out.WriteString(resetColors)
	}
	return out.String()
}

// maxLine is the length at which a LogWriter breaks a line that it would otherwise have to buffer.
const maxLine = 16 << 20

// LogWriter copies a task's output with EscapeLog applied. The caller must call Flush at the end.
type LogWriter struct {
	To io.Writer
	// Lock is shared by all writers to the same output. With a Lock or a Pattern, only complete lines are written.
	Lock    *sync.Mutex
	Prefix  string         // of each line; it needs a Lock
	Pattern *regexp.Regexp // selects the lines to write [all]

	rest []byte
}

func (l *LogWriter) writesLines() bool { return l.Lock != nil || l.Pattern != nil }

func (l *LogWriter) Write(b []byte) (int, error) {
	l.rest = append(l.rest, b...)
	end := len(l.rest)
	switch newline := bytes.LastIndexByte(b, '\n'); {
	case !l.writesLines() && IsTerminal(l.To):
		end = completeLength(l.rest)
	case !l.writesLines():
	case newline >= 0:
		end -= len(b) - newline - 1
	case end < maxLine:
		return len(b), nil
	}
	return len(b), l.print(end)
}

// completeLength returns the length of text without a final, incomplete character or color sequence.
func completeLength(text []byte) int {
	for at := max(len(text)-utf8.UTFMax, 0); at < len(text); at++ {
		if !utf8.FullRune(text[at:]) {
			return at
		}
	}
	return len(text) - len(unfinished.Find(text))
}

// Flush writes the remaining output.
func (l *LogWriter) Flush() error { return l.print(len(l.rest)) }

// print writes the first n buffered bytes.
func (l *LogWriter) print(n int) error {
	text := l.rest[:n]
	if l.rest = bytes.Clone(l.rest[n:]); l.writesLines() {
		text = l.formatLines(text)
	}
	if len(text) == 0 {
		return nil
	}
	if l.Lock != nil {
		l.Lock.Lock()
		defer l.Lock.Unlock()
	}
	_, err := io.WriteString(l.To, EscapeLog(l.To, string(text)))
	return err
}

func (l *LogWriter) formatLines(text []byte) (out []byte) {
	prefix := Escape(l.Prefix)
	for line := range bytes.Lines(text) {
		if line = bytes.TrimSuffix(line, []byte("\n")); l.Pattern == nil || l.Pattern.Match(line) {
			out = fmt.Appendf(out, "%s%s\n", prefix, line)
		}
	}
	return out
}
