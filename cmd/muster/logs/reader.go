package logs

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"net/http"
	"net/url"
	"slices"
	"time"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
)

const chunkSize = 64 << 10

// ErrOffline is the Err of a Source whose node is offline.
var ErrOffline = errors.New("the node is offline")

var errDeleted = errors.New("the task never started, or its sandbox was deleted after gc_delay or to free space")

// reader is the progress in the output of one task.
type reader struct {
	Source
	printer *Printer
	agent   *client.Client // nil until the streams have their first positions
	streams []*stream
	note    string // not printed yet

	finished bool
	err      error // of the latest read
}

type stream struct {
	name     string
	skipped  bool // only its kept output is printed
	begun    bool // a chunk has been read
	position uint64
	limit    uint64  // the end of the file when the read began, so that a fast writer cannot keep it from returning
	pieces   []piece // read, but not printed yet
	out      output.LogWriter
}

// piece is output with the time by which it had been written. The time is zero if it is unknown.
type piece struct {
	data []byte
	time time.Time
}

func (p *Printer) newReader(s Source) *reader {
	r := &reader{printer: p, note: s.Note}
	r.streams = []*stream{{name: "stdout"}, {name: "stderr", skipped: !s.Both && !p.Stderr && p.Layout != Merged}}
	if p.Stderr {
		r.streams = r.streams[1:]
	}
	for _, one := range r.streams {
		if one.out.Pattern = p.Grep; p.Layout != Plain || p.Timestamps || s.Prefix != "" {
			one.out.Shared = &p.shared
		}
	}
	return r
}

// print writes the new output to standard output and standard error, and records any failure. If final is set, that
// includes a last line without a newline.
func (r *reader) print(to [2]io.Writer, tail *int, final bool) {
	p, ctx := r.printer, r.printer.cmd.Context()
	p.slots <- struct{}{}
	defer func() { <-p.slots }()
	for i, s := range r.streams {
		if s.out.To = to[i]; p.Layout == Merged || p.Grep != nil && !s.skipped { // all matches belong to the result
			s.out.To = to[0]
		}
	}
	if r.note != "" {
		p.Notef("%s", r.note)
		r.note = ""
	}
	err := r.Err
	if err == nil {
		err = r.copyNew(ctx, tail)
	}
	if cli.HasStatus(err, http.StatusNotFound) {
		if err = nil; r.Done { // a task that is starting has no files yet
			err = errDeleted
		}
	}
	if err != nil && final && r.streams[0].position == 0 && r.readKeptOutput(ctx) {
		err = r.merge(func(*stream) error { return nil })
	}
	for i := 0; final && i < len(r.streams); i++ {
		err = cmp.Or(err, r.streams[i].out.Flush())
	}
	if err == nil && !final && tail == nil { // a tail is printed later, as whole lines
		err = r.printUnfinished()
	}
	switch {
	case err == nil || ctx.Err() != nil:
		err = nil
	case r.Optional && r.Done:
		p.skip(r.Source, err)
		err = nil
	case r.err == nil && !final:
		p.Notef("warning: %s: %v", r.Name, cli.DescribeError(err, p.nodes))
	}
	r.finished, r.err = r.Done, err
}

func (r *reader) printUnfinished() error {
	for _, s := range r.streams {
		if err := s.out.PrintUnfinished(time.Now()); err != nil {
			return err
		}
	}
	return nil
}

// copyNew prints the output since the previous call. After an error, another call continues at the same place.
func (r *reader) copyNew(ctx context.Context, tail *int) error {
	if err := r.open(ctx, tail); err != nil {
		r.agent = nil
		return err
	}
	for _, s := range r.streams {
		s.limit = math.MaxUint64
	}
	return r.merge(func(s *stream) error { return r.fill(ctx, s) })
}

// open connects to the agent, and finds the first position of each stream.
func (r *reader) open(ctx context.Context, tail *int) (err error) {
	p := r.printer
	if r.agent != nil {
		return nil
	}
	if r.agent, err = p.agents.Get(r.Agent); err != nil {
		return err
	}
	r.agent = r.agent.WithOutputFilter(p.Grep)
	for _, s := range r.streams {
		if err == nil && !s.skipped && !p.Since.Time.IsZero() {
			s.position, err = r.agent.OutputPosition(ctx, r.Sandbox+"/"+s.name, time.Since(p.Since.Time))
		}
		if err == nil && !s.skipped && tail != nil && p.Grep == nil && p.Until.Time.IsZero() {
			err = r.skipToTail(ctx, s, *tail)
		}
	}
	return err
}

// merge prints the pieces that fill adds to the streams, oldest first.
func (r *reader) merge(fill func(*stream) error) error {
	for {
		var oldest *stream
		for _, s := range r.streams {
			if err := fill(s); err != nil {
				return err
			}
			if len(s.pieces) > 0 && (oldest == nil || s.pieces[0].time.Before(oldest.pieces[0].time)) {
				oldest = s
			}
		}
		if oldest == nil {
			return nil
		}
		next := oldest.pieces[0]
		if oldest.pieces = oldest.pieces[1:]; r.printer.isAfterUntil(next.time) {
			continue
		}
		if oldest.out.Prefix = r.Prefix; r.printer.NoPrefix {
			oldest.out.Prefix = ""
		}
		if r.printer.Timestamps && !next.time.IsZero() {
			oldest.out.Prefix += next.time.UTC().Format("2006-01-02T15:04:05.000000000Z ")
		}
		if _, err := oldest.out.Write(next.data); err != nil {
			return err
		}
	}
}

// fill reads until a stream has a piece, or has reached its limit.
func (r *reader) fill(ctx context.Context, s *stream) error {
	p := r.printer
	for !s.skipped && len(s.pieces) == 0 && s.position < s.limit {
		chunk, err := r.fetch(ctx, s, s.position, chunkSize)
		if err != nil {
			return err
		}
		if err := r.noteRotation(ctx, s, chunk); err != nil {
			return err
		}
		if s.limit = min(s.limit, chunk.End); len(chunk.Data) == 0 && chunk.Position <= s.position {
			s.limit = 0
		}
		if chunk.End > 0 {
			p.hasOutput.Store(true)
		}
		s.split(chunk)
	}
	return nil
}

// split divides a chunk at the positions of its samples.
func (s *stream) split(chunk client.OutputChunk) {
	var at time.Time
	s.position = chunk.Position
	for len(chunk.Data) > 0 {
		size := uint64(len(chunk.Data))
		if i := slices.IndexFunc(chunk.Times, func(t client.OutputTime) bool { return t.Position > s.position }); i >= 0 {
			at, size = chunk.Times[i].Time, min(size, chunk.Times[i].Position-s.position)
		}
		s.pieces = append(s.pieces, piece{chunk.Data[:size], at})
		s.position, chunk.Data = s.position+size, chunk.Data[size:]
	}
}

func (r *reader) fetch(ctx context.Context, s *stream, position, length uint64) (c client.OutputChunk, err error) {
	path := r.Sandbox + "/" + s.name
	if r.printer.needsTimes() || (r.Both && r.printer.Grep == nil) {
		c, err = r.agent.ReadTimedOutput(ctx, path, position, length)
	} else {
		c.Data, c.Position, c.End, err = r.agent.ReadOutput(ctx, path, position, length)
	}
	if cli.HasStatus(err, http.StatusNotFound) { // it may be a symlink, which is never rotated
		c.Position = position
		c.Data, c.End, err = r.agent.ReadFile(ctx, path, position, length)
	}
	return c, err
}

// readKeptOutput fills the streams with the end of a failed task's output, which the cluster stores. It is a fallback:
// if it returns false, the caller reports why the node's own copy is unavailable.
func (r *reader) readKeptOutput(ctx context.Context) bool {
	p, task := r.printer, r.Task
	latest := func(query string) (*apitypes.TaskFailure, bool) {
		var list []apitypes.TaskFailure
		if p.nodes.GetJSON(ctx, apitypes.FailuresPath+query, &list) == nil {
			for _, f := range slices.Backward(list) {
				if !f.Time.Before(p.Since.Time) && (r.Kept == nil || r.Kept(f)) {
					return &f, true
				}
			}
		}
		return nil, false
	}
	if r.Kept != nil {
		f, ok := latest("")
		if !ok {
			return false
		}
		task = f.Task
	}
	f, ok := latest("?task=" + url.QueryEscape(task))
	if !ok {
		return false
	}
	p.hasOutput.Store(true)
	p.Notef("the cluster has kept the end of the output of %s, which failed on %s %s ago (%s):",
		f.Task, f.Node, output.Since(f.Time), f.Message)
	for _, s := range r.streams {
		text := map[string][]byte{"stdout": f.Stdout, "stderr": f.Stderr}[s.name]
		s.pieces = []piece{{[]byte(output.EscapeLines(string(text))), f.Time}}
	}
	return true
}
