package accesslog

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"muster/isolate/logs"
	"muster/node/api/logsource"
)

// Limits of one call to Read. The client continues with the cursor.
const (
	blockSize   = 64 << 10
	maxPageSize = 512 << 10
	maxScanTime = 250 * time.Millisecond
)

// ErrCursor means that a cursor did not come from Read.
var ErrCursor = errors.New("use the cursor of the previous response")

// cursor is the state of a selection between two pages. Positions are those of logs.Read.
type cursor struct {
	position int64
	tail     int64 // if positive, position still has to move back by this many selected lines
	end      int64 // where the log ended when the reading began, so that it finishes on a busy log; 0 if not begun
}

const cursorFormat = "%d.%d.%d"

func (c cursor) String() string { return fmt.Sprintf(cursorFormat, c.position, c.tail, c.end) }

func parseCursor(text string) (c cursor, err error) {
	_, err = fmt.Sscanf(text, cursorFormat, &c.position, &c.tail, &c.end)
	if err != nil || min(c.position, c.tail, c.end) < 0 || c.String() != text {
		return c, fmt.Errorf("cursor is %.40q: %w", text, ErrCursor)
	}
	return c, nil
}

// Read returns the next page of a service's log in dir, which is the result of Dir. pattern is the compiled form of the
// selection's Grep, or nil. A log that does not exist is empty.
func Read(dir, service string, selection logsource.Selection, pattern *regexp.Regexp) (logsource.Page, error) {
	empty := logsource.Page{Lines: []string{}, Cursor: cursor{}.String()}
	if _, err := parseCursor(cmp.Or(selection.Cursor, empty.Cursor)); err != nil {
		return empty, err
	}
	files, err := os.Open(filepath.Join(dir, dirName(service)))
	if errors.Is(err, fs.ErrNotExist) {
		return empty, nil
	}
	if err != nil {
		return empty, err
	}
	defer files.Close()

	s := newScanner(selection, pattern, time.Now().Add(maxScanTime))
	s.read = func(position int64, buf []byte) (logs.Chunk, error) { return logs.Read(files, fileName, position, buf) }
	page, err := s.scan(selection)
	if errors.Is(err, fs.ErrNotExist) {
		return empty, nil
	}
	return page, err
}

// scanner selects one page from a log whose lines start with a time in logsource.TimeLayout. It examines every line,
// because a change of the clock or a second writer puts lines out of order.
type scanner struct {
	read         func(position int64, buf []byte) (logs.Chunk, error)
	since, until []byte // in logsource.TimeLayout; nil if that end of the period is open
	pattern      *regexp.Regexp
	deadline     time.Time

	cursor
	block    []byte
	page     logsource.Page
	pageSize int
}

func newScanner(selection logsource.Selection, pattern *regexp.Regexp, deadline time.Time) *scanner {
	s := &scanner{pattern: pattern, deadline: deadline, block: make([]byte, blockSize)}
	s.page.Lines = []string{}
	if !selection.Since.IsZero() {
		s.since = appendTime(nil, selection.Since)
	}
	if !selection.Until.IsZero() {
		s.until = appendTime(nil, selection.Until)
	}
	return s
}

// scan examines at least one block, even if the deadline has passed.
func (s *scanner) scan(selection logsource.Selection) (logsource.Page, error) {
	if err := s.begin(selection); err != nil {
		return s.page, err
	}
	for s.tail > 0 || s.position < s.end {
		step := s.scanForward
		if s.tail > 0 {
			step = s.scanBackward
		}
		if err := step(); err != nil {
			return s.page, err
		}
		if s.pageSize >= maxPageSize || time.Now().After(s.deadline) {
			break
		}
	}

	s.page.More = s.tail > 0 || s.position < s.end
	if !s.page.More {
		s.end = 0
	}
	s.page.Cursor = s.cursor.String()
	return s.page, nil
}

func (s *scanner) begin(selection logsource.Selection) error {
	current, err := s.read(math.MaxInt64, nil)
	if err != nil {
		return err
	}
	switch {
	case selection.Cursor != "":
		s.cursor, err = parseCursor(selection.Cursor)
	case selection.Tail != nil:
		s.cursor = cursor{position: current.End, tail: int64(*selection.Tail)}
	}
	if max(s.position, s.end) > current.End { // the log has been deleted, and begun again
		s.cursor = cursor{}
	}
	if s.end == 0 {
		s.end = current.End
	}
	return err
}

// readBlock returns the data between two positions, and where it starts. That is after from if the data there has been
// deleted. A rotation splits lines, so it reads across files.
func (s *scanner) readBlock(from, to int64) (data []byte, start int64, err error) {
	start = from
	for next := from; next < to; next = start + int64(len(data)) {
		chunk, err := s.read(next, s.block[len(data):len(data)+int(to-next)])
		switch {
		case err != nil:
			return nil, 0, err
		case chunk.Offset > next:
			data = s.block[:0]
			start = chunk.Offset
		case chunk.Offset < next || chunk.N == 0:
			return data, start, nil
		default:
			data = s.block[:len(data)+chunk.N]
		}
	}
	return data, start, nil
}

// wholeLines returns the complete lines between two positions, and where they start. Unless from is 0, it omits the
// first line, whose beginning is unknown. deleted reports whether the data at from has been deleted.
func (s *scanner) wholeLines(from, to int64) (lines []byte, start int64, deleted bool, err error) {
	lines, start, err = s.readBlock(from, to)
	deleted = start > from
	lines = lines[:bytes.LastIndexByte(lines, '\n')+1]
	if start > 0 {
		skipped := bytes.IndexByte(lines, '\n') + 1
		lines = lines[skipped:]
		start += int64(skipped)
	}
	return lines, start, deleted, err
}

// scanBackward moves the position back by at most one block, and stops at the first line of the tail.
func (s *scanner) scanBackward() error {
	from := max(s.position-blockSize, 0)
	lines, start, deleted, err := s.wholeLines(from, s.position)
	if err != nil {
		return err
	}

	position := start + int64(len(lines))
	for _, line := range slices.Backward(slices.Collect(bytes.Lines(lines))) {
		position -= int64(len(line))
		if !s.isInPeriod(line) || !s.matches(line) {
			continue
		}
		s.tail--
		if s.tail == 0 {
			s.position = position
			return nil
		}
	}

	switch {
	case deleted || from == 0: // the log has fewer lines
		s.cursor = cursor{end: s.end}
	case len(lines) == 0: // the block is damaged
		s.position = from
	default:
		s.position = start
	}
	return nil
}

// scanForward adds the selected lines of one block to the page.
func (s *scanner) scanForward() error {
	from := max(s.position-1, 0) // includes the previous newline
	to := min(from+blockSize, s.end)
	lines, start, deleted, err := s.wholeLines(from, to)
	if err != nil {
		return err
	}
	if deleted {
		return s.skipDeleted(start)
	}

	for line := range bytes.Lines(lines) {
		if !s.isInPeriod(line) {
			continue
		}
		s.page.Dropped += droppedCount(line)
		if s.matches(line) {
			s.page.Lines = append(s.page.Lines, string(line[:len(line)-1]))
			s.pageSize += len(line)
		}
	}

	switch next := start + int64(len(lines)); {
	case next > s.position:
		s.position = next
	case to < s.end: // the block is damaged
		s.position = to
	default: // the last line is still being written
		s.end = s.position
	}
	return nil
}

// skipDeleted moves to the oldest retained data, which is at or shortly before start.
func (s *scanner) skipDeleted(start int64) error {
	lines, _, _, err := s.wholeLines(start-1, start-1+blockSize)
	beginsBeforePeriod := hasTime(lines) && bytes.Compare(lines[:timeLength], s.since) < 0
	if !beginsBeforePeriod {
		s.page.Rotated = true
	}
	s.position = max(start, s.position+1)
	return err
}

// hasTime rejects the remains of a line after a power failure.
func hasTime(line []byte) bool {
	return len(line) > timeLength && line[0] != 0 && line[timeLength-1] == 'Z' && line[timeLength] == ' '
}

func (s *scanner) isInPeriod(line []byte) bool {
	if !hasTime(line) || bytes.Compare(line[:timeLength], s.since) < 0 {
		return false
	}
	return s.until == nil || bytes.Compare(line[:timeLength], s.until) < 0
}

func (s *scanner) matches(line []byte) bool {
	return s.pattern == nil || s.pattern.Match(line[:len(line)-1])
}
