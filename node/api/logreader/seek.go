package logreader

import (
	"bytes"
	"context"

	"muster/isolate/logs"
)

// refresh reads the samples of a file, and sets its limit. The last sample is at the end of the file.
func (s *session) refresh(f *file) error {
	samples, err := s.source.OutputSamples(f.Path)
	if err != nil {
		return err
	}
	f.samples = sanitize(samples)
	written := f.samples[len(f.samples)-1].Position

	if written < f.position { // the file has been truncated or replaced
		c, err := s.source.ReadOutput(f.Path, f.position, nil)
		if err != nil {
			return err
		}
		f.position = c.Offset
	}

	f.limit = written
	if !s.Until.IsZero() {
		f.limit = f.positionAt(s.Until.At.UnixMilli())
	}
	if f.Before != nil {
		f.limit = min(f.limit, *f.Before)
	}
	return nil
}

// sanitize returns at least one sample, and sorts them by both time and position. A task can forge all but the last.
func sanitize(samples []logs.Sample) []logs.Sample {
	if len(samples) == 0 {
		return []logs.Sample{{}}
	}
	for i := len(samples) - 2; i >= 0; i-- {
		samples[i].Time = min(samples[i].Time, samples[i+1].Time)
		samples[i].Position = min(samples[i].Position, samples[i+1].Position)
	}
	return samples
}

// positionAt returns a position before which all output is older than a time in Unix milliseconds.
func (f *file) positionAt(milliseconds int64) (position int64) {
	for _, sample := range f.samples {
		if sample.Time < milliseconds {
			position = max(position, sample.Position)
		}
	}
	return position
}

// seek moves to the first selected line. It reports whether the tail, and whether rotation, has omitted lines.
func (s *session) seek(ctx context.Context, f *file) (earlier, rotated bool, err error) {
	if !s.Since.IsZero() && f.position == 0 {
		f.position = f.positionAt(s.Since.At.UnixMilli())
	}
	oldest, err := s.source.ReadOutput(f.Path, f.position, nil)
	if err != nil {
		return false, false, err
	}
	rotated = oldest.Offset > f.position
	f.position = oldest.Offset
	if s.Tail == nil || f.From != nil {
		return false, rotated, nil
	}

	start, missing, err := s.findTail(ctx, f, *s.Tail)
	if err != nil {
		return false, false, err
	}
	f.position = start
	return missing == 0 && start > oldest.Offset, rotated && missing > 0, nil
}

// findTail searches backward from the limit for n selected lines. It returns the position of the first one, and how
// many are missing. The unfinished line of a followed file is included, but does not count.
func (s *session) findTail(ctx context.Context, f *file, n int) (start int64, missing int, err error) {
	start = max(f.limit, f.position)
	for end := f.limit; end > f.position && s.isRunning(ctx); {
		block, aligned, err := s.readBefore(f, end)
		if err != nil || len(block) == 0 {
			return start, n, err
		}
		at := end - int64(len(block))
		if end == f.limit && f.followed {
			block = block[:bytes.LastIndexByte(block, '\n')+1]
			start = at + int64(len(block))
		}
		end = at

		var lines []int
		if n > 0 && (aligned || s.matcher != nil) {
			s.selectLines(block, func(from, _ int) { lines = append(lines, from) })
		}
		if taken := min(n, len(lines)); taken > 0 {
			start = at + int64(lines[len(lines)-taken])
			n -= taken
		}
		if n == 0 {
			break
		}
	}
	return start, n, nil
}

// readBefore returns output between the file's position and end. It starts with a line, unless that is too long. It is
// empty if the output has just been deleted.
func (s *session) readBefore(f *file, end int64) (block []byte, aligned bool, err error) {
	for _, size := range []int64{blockSize, maxLine} {
		from := max(f.position, end-size)
		var at int64
		block, at, err = s.read(f, from, end)
		if err != nil || at != from || int64(len(block)) != end-from {
			return nil, false, err
		}
		if from == f.position {
			return block, true, nil
		}
		if newline := bytes.IndexByte(block[:len(block)-1], '\n'); newline >= 0 {
			return block[newline+1:], true, nil
		}
	}
	return block, false, nil
}
