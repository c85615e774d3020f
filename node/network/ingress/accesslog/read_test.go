package accesslog

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/isolate/logs"
	"muster/node/api/logsource"
)

// memoryLog is a log whose first bytes may have been rotated away.
type memoryLog struct {
	text    string
	deleted int64
}

// read stops at arbitrary positions, as logs.Read does at the end of each file.
func (m *memoryLog) read(position int64, buf []byte) (logs.Chunk, error) {
	const fileSize = 50_000
	end := int64(len(m.text))
	position = min(max(position, m.deleted), end)
	n := copy(buf, m.text[position:min(end, (position/fileSize+1)*fileSize)])
	return logs.Chunk{Offset: position, N: n, End: end}, nil
}

// selectAll reads pages whose deadline has passed, so that each step has to resume from a cursor.
func (m *memoryLog) selectAll(selection logsource.Selection) (all logsource.Page, err error) {
	var pattern *regexp.Regexp
	if selection.Grep != "" {
		pattern = regexp.MustCompile(selection.Grep)
	}
	for range 1000 {
		s := newScanner(selection, pattern, time.Time{})
		s.read = m.read
		page, err := s.scan(selection)
		all.Lines = append(all.Lines, page.Lines...)
		all.Rotated = all.Rotated || page.Rotated
		all.Cursor = page.Cursor
		if err != nil || !page.More {
			return all, err
		}
		selection.Cursor = page.Cursor
	}
	return all, errors.New("the selection does not end")
}

func second(n int) time.Time { return noon.Add(time.Duration(n) * time.Second) }

// numberedLines returns lines of 100 bytes, one for each second from the first to the last.
func numberedLines(first, last int) (text string) {
	var b []byte
	for i := first; i <= last; i++ {
		b = fmt.Appendf(appendTime(b, second(i)), " %074d\n", i)
	}
	return string(b)
}

func joinLines(page logsource.Page) string { return strings.Join(append(page.Lines, ""), "\n") }

func TestSelections(t *testing.T) {
	type selection = logsource.Selection
	log := memoryLog{text: numberedLines(0, 2999), deleted: 99_950}
	for name, c := range map[string]struct {
		selection
		first, last int
		rotated     bool
	}{
		"all":             {selection{}, 1000, 2999, true},
		"period":          {selection{Since: second(1500), Until: second(2500)}, 1500, 2499, false},
		"rotated period":  {selection{Since: second(10), Until: second(1010)}, 1000, 1009, true},
		"no tail":         {selection{Tail: new(0)}, 1, 0, false},
		"tail":            {selection{Tail: new(1500)}, 1500, 2999, false},
		"excessive tail":  {selection{Tail: new(5000)}, 1000, 2999, true},
		"tail of period":  {selection{Tail: new(2), Until: second(1200)}, 1198, 1199, false},
		"matches":         {selection{Grep: `0120\d$`}, 1200, 1209, true},
		"tail of matches": {selection{Grep: `0120\d$`, Tail: new(3)}, 1207, 1209, false},
	} {
		page, err := log.selectAll(c.selection)
		if err != nil || joinLines(page) != numberedLines(c.first, c.last) || page.Rotated != c.rotated {
			t.Errorf("%s: got %d lines, rotated %v, error %v", name, len(page.Lines), page.Rotated, err)
		}
	}
}

func TestCursorFollowsNewLines(t *testing.T) {
	log := memoryLog{text: numberedLines(0, 9)}
	selection := logsource.Selection{Tail: new(1)}
	expect := func(first, last int) {
		t.Helper()
		page, err := log.selectAll(selection)
		if got := joinLines(page); err != nil || got != numberedLines(first, last) {
			t.Fatalf("got %q, %v, want lines %d to %d", got, err, first, last)
		}
		selection.Cursor = page.Cursor
	}
	expect(9, 9)
	log.text = numberedLines(0, 12)[:1250] // the last line is still being written
	expect(10, 11)
	log.text = numberedLines(0, 12)
	expect(12, 12)
	log.text = numberedLines(20, 21) // the log has been deleted, and begun again
	expect(20, 21)
}

func TestDamageHidesOnlyAdjacentLines(t *testing.T) {
	log := memoryLog{text: numberedLines(0, 1) + strings.Repeat("\x00", 3*blockSize) + numberedLines(2, 4)}
	for _, tail := range []*int{nil, new(4)} {
		page, err := log.selectAll(logsource.Selection{Tail: tail})
		if got := joinLines(page); err != nil || got != numberedLines(0, 1)+numberedLines(3, 4) {
			t.Errorf("got %.500q, %v", got, err)
		}
	}
}

func FuzzScanEndsWithWholeLines(f *testing.F) {
	f.Add(numberedLines(0, 3), "", uint8(0))
	f.Add(numberedLines(0, 3)+"\n\nx", "150.2.0", uint8(120))
	f.Add(numberedLines(0, 3), "9223372036854775807.1.-1", uint8(1))
	f.Fuzz(func(t *testing.T, text, cursor string, deleted uint8) {
		log := memoryLog{text: text, deleted: int64(deleted)}
		page, err := log.selectAll(logsource.Selection{Cursor: cursor})
		if err != nil && !errors.Is(err, ErrCursor) {
			t.Fatal(err)
		}
		for _, line := range page.Lines {
			if !slices.Contains(strings.Split(text, "\n"), line) {
				t.Errorf("%q is not a line", line)
			}
		}
	})
}
