package output

import (
	"bytes"
	"io"
	"os"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/term"
)

const resetColors = "\x1b[0m"

var (
	harmless   = regexp.MustCompile(`\x1b\[[0-9;:]{0,64}m|\r\n`) // a color sequence, or the end of a line
	unfinished = regexp.MustCompile(`(\x1b(\[[0-9;:]{0,64})?|\r)$`)

	leadingNewline = regexp.MustCompile(`^\r?\n`)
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

// UnfinishedLineDelay is how long a LogWriter waits for the end of a line before PrintUnfinished prints its beginning.
const UnfinishedLineDelay = 500 * time.Millisecond

// LogWriter copies a task's output with EscapeLog applied. The caller must call Flush at the end.
type LogWriter struct {
	To io.Writer
	// Shared is common to all writers to the same output. With it, Write prints only complete lines.
	Shared *SharedOutput
	Prefix string // of each line; it needs Shared

	rest      []byte
	heldSince time.Time // when PrintUnfinished first saw the current line
	inLine    bool      // the beginning of the current line has been printed
}

func (l *LogWriter) writesLines() bool { return l.Shared != nil }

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
	return len(b), l.printLines(end)
}

// HoldsText reports whether the writer is waiting for the end of a line.
func (l *LogWriter) HoldsText() bool { return l.writesLines() && len(l.rest) > 0 }

// PrintUnfinished prints a line whose end is overdue, such as a prompt or a progress bar. The caller must call it
// regularly, whenever it has written all available output. If another writer prints before the line is complete, the
// rest appears on a line of its own.
func (l *LogWriter) PrintUnfinished(now time.Time) error {
	if !l.HoldsText() {
		return nil
	}
	if l.heldSince.IsZero() {
		l.heldSince = now
	}
	if now.Sub(l.heldSince) < UnfinishedLineDelay {
		return nil
	}
	return l.print(l.take(completeLength(l.rest)))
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
func (l *LogWriter) Flush() error { return l.printLines(len(l.rest)) }

// take removes the first n bytes from the buffer.
func (l *LogWriter) take(n int) []byte {
	text := l.rest[:n]
	l.rest = bytes.Clone(l.rest[n:])
	return text
}

// printLines writes the first n buffered bytes. A writer of lines adds a missing newline.
func (l *LogWriter) printLines(n int) error {
	text := l.take(n)
	l.heldSince = time.Time{}
	if l.writesLines() && (n > 0 || l.inLine) && !bytes.HasSuffix(text, []byte("\n")) {
		text = append(text, '\n')
	}
	return l.print(text)
}

func (l *LogWriter) print(text []byte) error {
	if len(text) == 0 {
		return nil
	}
	if l.Shared == nil {
		return l.write(l.formatLines(text, false))
	}

	l.Shared.mu.Lock()
	defer l.Shared.mu.Unlock()
	resumes := l.Shared.resumeLine(l)
	wasBroken := l.inLine && !resumes
	l.inLine = !bytes.HasSuffix(text, []byte("\n"))
	if wasBroken { // the line already has a newline
		text = text[len(leadingNewline.Find(text)):]
	}
	text = l.formatLines(text, resumes)
	if len(text) == 0 {
		return nil
	}

	if err := l.Shared.breakLine(l.To); err != nil {
		return err
	}
	if l.inLine {
		l.Shared.open = append(l.Shared.open, openLine{l, l.To})
	}
	return l.write(text)
}

func (l *LogWriter) write(text []byte) error {
	if len(text) == 0 {
		return nil
	}
	_, err := io.WriteString(l.To, EscapeLog(l.To, string(text)))
	return err
}

// formatLines applies the prefix. If resumes is set, the first line already has its prefix.
func (l *LogWriter) formatLines(text []byte, resumes bool) (out []byte) {
	if !l.writesLines() {
		return text
	}
	prefix := Escape(l.Prefix)
	out = make([]byte, 0, len(text)+len(prefix)*(1+bytes.Count(text, []byte("\n"))))
	for line := range bytes.Lines(text) {
		if !resumes {
			out = append(out, prefix...)
		}
		out = append(out, line...)
		resumes = false
	}
	return out
}
