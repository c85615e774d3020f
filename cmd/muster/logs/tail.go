package logs

import (
	"bytes"
	"context"
	"io"
	"slices"

	"muster/cmd/muster/output"
)

// tailBuffer keeps the last lines of its input.
type tailBuffer struct {
	to    io.Writer
	limit int
	lines [][]byte
}

func (t *tailBuffer) Write(b []byte) (int, error) {
	text := bytes.Clone(b)
	if last := len(t.lines) - 1; last >= 0 && !bytes.HasSuffix(t.lines[last], []byte("\n")) {
		text, t.lines = append(t.lines[last], b...), t.lines[:last]
	}
	t.lines = slices.AppendSeq(t.lines, bytes.Lines(text))
	t.lines = t.lines[max(len(t.lines)-t.limit, 0):]
	return len(b), nil
}

func (t *tailBuffer) flush() error {
	text := string(bytes.Join(t.lines, nil))
	t.lines = nil
	_, err := io.WriteString(t.to, output.EscapeLog(t.to, text))
	return err
}

// skipToTail skips output that cannot be among the last n lines of a stream. More than n lines may remain.
func (r *reader) skipToTail(ctx context.Context, s *stream, n int) error {
	first, err := r.fetch(ctx, s, s.position, 0)
	for end := first.End; err == nil && end > first.Position+chunkSize; end -= chunkSize {
		chunk, err := r.fetch(ctx, s, end-chunkSize, chunkSize)
		if n -= bytes.Count(chunk.Data, []byte("\n")); err != nil {
			return err
		} else if n < 0 {
			s.position = chunk.Position + uint64(bytes.IndexByte(chunk.Data, '\n')+1)
			break
		}
	}
	return err
}
