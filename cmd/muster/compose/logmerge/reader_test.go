package logmerge

import (
	"context"
	"strings"
	"testing"
	"time"

	"muster/node/client"
)

// fakeNode holds whole files by name.
type fakeNode map[string]client.OutputChunk

func (n fakeNode) write(name, text string, second int64) {
	f := n[name]
	f.Data, f.End = append(f.Data, text...), f.End+uint64(len(text))
	f.Times = append(f.Times, client.OutputTime{Position: f.End, Time: time.Unix(second, 0)})
	n[name] = f
}

func (n fakeNode) ReadTimedOutput(_ context.Context, name string, at, length uint64) (client.OutputChunk, error) {
	f := n[name]
	f.Position, f.Data = at, f.Data[at:min(at+length, f.End)]
	return f, nil
}

func read(t *testing.T, r *Reader, final bool) (lines []string) {
	if err := r.Read(t.Context(), final, func(l Line) error { lines = append(lines, l.Text); return nil }); err != nil {
		t.Fatal(err)
	}
	return lines
}

func TestReaderMergesStreamsByTime(t *testing.T) {
	n := fakeNode{}
	n.write("stdout", "a\n", 1)
	n.write("stderr", "b\n", 2)
	n.write("stdout", "c\nd", 3)
	r := NewReader(n, "")
	lines := read(t, r, false)
	n.write("stdout", "e", 4)
	if got := strings.Join(append(lines, read(t, r, true)...), " "); got != "a b c de" {
		t.Errorf("got %q", got)
	}
}

func TestSkipToTailKeepsEnoughWholeLines(t *testing.T) {
	n := fakeNode{}
	n.write("stdout", strings.Repeat("line\n", 100_000), 1)
	r := NewReader(n, "")
	if err := r.SkipToTail(t.Context(), 20_000); err != nil {
		t.Fatal(err)
	}
	if lines := read(t, r, true); len(lines) < 20_000 || len(lines) > 40_000 || lines[0] != "line" {
		t.Errorf("got %d lines", len(lines))
	}
}
