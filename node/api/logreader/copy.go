package logreader

import (
	"bytes"
	"cmp"
	"context"
	"regexp"
	"slices"

	"muster/isolate/logs"
	"muster/node/api/logstream"
)

const (
	blockSize = 128 << 10
	maxLine   = logstream.MaxData - 1 // a longer line is matched in pieces, each of which gets a newline

	// progressInterval is the number of bytes without a match after which a search reports its position.
	progressInterval = 256 << 10
)

// escapes matches the terminal's escape sequences for colors, cursor movement and titles.
var escapes = regexp.MustCompile(`\x1b(?:\[[0-?]*[ -/]*[@-~]|\][^\x07\x1b]*(?:\x07|\x1b\\)|[@-_])`)

// sendByTime sends the output up to the limits of the files, oldest first. It ends those that are not followed.
func (s *session) sendByTime(ctx context.Context, files []*file) {
	type step struct {
		file *file
		logs.Sample
	}
	var steps []step
	for _, f := range files {
		reached := f.position
		for _, sample := range f.samples {
			sample.Position = min(sample.Position, f.limit)
			if sample.Position > reached {
				steps = append(steps, step{f, sample})
				reached = sample.Position
			}
		}
		f.samples = nil
		if reached == f.position && !f.followed {
			s.end(f)
		}
	}
	slices.SortStableFunc(steps, func(a, b step) int { return cmp.Compare(a.Time, b.Time) })

	for _, next := range steps {
		f := next.file
		for more := true; more && f.position < min(next.Position, f.limit) && s.isRunning(ctx); {
			var err error
			more, err = s.sendBlock(f, next.Sample)
			s.handleError(f, err)
		}
		if next.Position >= f.limit && !f.followed {
			s.end(f)
		}
	}
}

// sendBlock sends the next lines that end before a sample. It reports whether there may be more of them.
func (s *session) sendBlock(f *file, until logs.Sample) (more bool, err error) {
	block, at, err := s.read(f, f.position, min(until.Position, f.position+blockSize))
	if err == nil && s.matcher != nil && len(block) == blockSize && bytes.IndexByte(block, '\n') < 0 {
		block, at, err = s.read(f, f.position, min(until.Position, f.position+maxLine))
	}
	if err != nil {
		return false, err
	}
	if at > f.position {
		s.send(logstream.Frame{Type: logstream.Rotated, File: f.index})
		f.position = at
		return true, nil
	}
	if at < f.position || len(block) == 0 { // the file has been truncated since the refresh
		f.position = at
		f.limit = at
		return false, nil
	}

	end := at + int64(len(block))
	more = end < until.Position
	whole := bytes.LastIndexByte(block, '\n') + 1
	isOverlong := more && whole == 0
	sendsUnfinished := end == f.limit && (s.matcher == nil || !f.followed)
	if !isOverlong && !sendsUnfinished {
		block = block[:whole]
	}

	f.position += int64(len(block))
	if s.matcher != nil {
		block = s.filter(block)
	}
	if len(block) > 0 || f.position-f.reported >= progressInterval {
		f.reported = f.position
		s.send(logstream.Frame{Type: logstream.Data, File: f.index, Position: f.position, Time: until.Time, Data: block})
	}
	return more, nil
}

// read returns the output between two positions, across rotated files, and the position at which it really starts.
// The result is valid until the next call.
func (s *session) read(f *file, from, to int64) (block []byte, at int64, err error) {
	size := int(to - from)
	s.block = slices.Grow(s.block[:0], size)[:size]

	n := 0
	for n < size {
		c, err := s.source.ReadOutput(f.Path, from+int64(n), s.block[n:])
		if err != nil {
			return nil, 0, err
		}
		if n == 0 && c.Offset != from {
			return nil, c.Offset, nil
		}
		if c.N == 0 || c.Offset != from+int64(n) {
			break
		}
		n += c.N
	}
	return s.block[:n], from, nil
}

// filter returns the matching lines of a block, each with a newline. The result is valid until the next call.
func (s *session) filter(block []byte) []byte {
	s.matches = s.matches[:0]
	s.selectLines(block, func(from, to int) { s.matches = append(s.matches, block[from:to]...) })
	if len(s.matches) > 0 && s.matches[len(s.matches)-1] != '\n' {
		s.matches = append(s.matches, '\n')
	}
	return s.matches
}

// selectLines calls found with the offsets of each selected line in a block.
func (s *session) selectLines(block []byte, found func(from, to int)) {
	if s.matcher != nil {
		s.searching.Lock()
		defer s.searching.Unlock()

		if !s.IgnoreEscapes || bytes.IndexByte(block, '\x1b') < 0 {
			for from, to := range s.matcher.Lines(block) {
				found(from, to)
			}
			return
		}
	}

	from := 0
	for line := range bytes.Lines(block) {
		if s.matcher == nil || s.matcher.Match(visibleText(line)) {
			found(from, from+len(line))
		}
		from += len(line)
	}
}

func visibleText(line []byte) []byte {
	return escapes.ReplaceAllLiteral(bytes.TrimSuffix(line, []byte("\n")), nil)
}
