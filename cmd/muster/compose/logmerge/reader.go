package logmerge

import (
	"bytes"
	"context"
	"math"
	"time"

	"muster/node/client"
)

const (
	chunkSize = 64 << 10
	maxLine   = 1 << 20 // longer lines are split
)

// Node serves the output files of its containers.
type Node interface {
	ReadTimedOutput(ctx context.Context, path string, position, length uint64) (client.OutputChunk, error)
}

// Line is a line of output, without its newline.
type Line struct {
	Text string
	Time time.Time // the line was written no later; zero if the node does not say
}

// Reader reads the output of one container.
type Reader struct{ streams [2]*stream }

// NewReader returns a Reader for the sandbox with the given path, which ends in a slash.
func NewReader(node Node, sandbox string) *Reader {
	return &Reader{[2]*stream{{node: node, path: sandbox + "stdout"}, {node: node, path: sandbox + "stderr"}}}
}

// SkipToTail skips output that cannot be among the last n lines. More than n lines may remain.
func (r *Reader) SkipToTail(ctx context.Context, n int) error {
	for _, s := range r.streams {
		if err := s.skipToTail(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

// Read passes the new lines to emit, oldest first. If final is set, that includes a last line without a newline.
// After an error, another call continues at the same place.
func (r *Reader) Read(ctx context.Context, final bool, emit func(Line) error) error {
	for _, s := range r.streams {
		s.limit = math.MaxUint64
	}
	for {
		var oldest *stream
		for _, s := range r.streams {
			if err := s.fill(ctx, final); err != nil {
				return err
			}
			if len(s.lines) > 0 && (oldest == nil || s.lines[0].Time.Before(oldest.lines[0].Time)) {
				oldest = s
			}
		}
		if oldest == nil {
			return nil
		}
		if err := emit(oldest.lines[0]); err != nil {
			return err
		}
		oldest.lines = oldest.lines[1:]
	}
}

type stream struct {
	node     Node
	path     string
	position uint64
	limit    uint64 // the end of the file when Read began, so that a fast writer cannot keep it from returning
	lines    []Line
	partial  Line
}

// fill reads until the stream has a line, or has reached its limit.
func (s *stream) fill(ctx context.Context, final bool) error {
	for len(s.lines) == 0 && s.position < s.limit {
		chunk, err := s.node.ReadTimedOutput(ctx, s.path, s.position, chunkSize)
		if err != nil {
			return err
		}
		if s.limit = min(s.limit, chunk.End); len(chunk.Data) == 0 && chunk.Position <= s.position {
			s.limit = 0
		}
		s.split(chunk)
	}
	if final && len(s.lines) == 0 && s.partial.Text != "" {
		s.lines, s.partial = []Line{s.partial}, Line{}
	}
	return nil
}

func (s *stream) split(chunk client.OutputChunk) {
	s.position = chunk.Position
	for data := range bytes.Lines(chunk.Data) {
		s.position += uint64(len(data))
		for len(chunk.Times) > 1 && chunk.Times[0].Position < s.position {
			chunk.Times = chunk.Times[1:]
		}
		text, complete := bytes.CutSuffix(data, []byte("\n"))
		if s.partial.Text += string(text); len(chunk.Times) > 0 {
			s.partial.Time = chunk.Times[0].Time
		}
		if complete || len(s.partial.Text) >= maxLine {
			s.lines, s.partial = append(s.lines, s.partial), Line{}
		}
	}
}

func (s *stream) skipToTail(ctx context.Context, n int) error {
	first, err := s.node.ReadTimedOutput(ctx, s.path, 0, 0)
	for end := first.End; err == nil && end > first.Position+chunkSize; end -= chunkSize {
		var chunk client.OutputChunk
		chunk, err = s.node.ReadTimedOutput(ctx, s.path, end-chunkSize, chunkSize)
		if n -= bytes.Count(chunk.Data, []byte("\n")); n < 0 {
			s.position = chunk.Position + uint64(bytes.IndexByte(chunk.Data, '\n')+1)
			break
		}
	}
	return err
}
