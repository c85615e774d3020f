package logs

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"time"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/api/logstream"
	"muster/node/apitypes"
	"muster/node/client"
)

// ErrOffline is the Err of a Source whose node is offline.
var ErrOffline = errors.New("the node is offline")

var errDeleted = errors.New("the task never started, or its sandbox was deleted after gc_delay or to free space")

// errNoAgent has the status of a missing sandbox.
var errNoAgent error = &client.StatusError{Code: http.StatusNotFound, Text: "the task has not been placed"}

// reader is the progress in the output of one task.
type reader struct {
	Source
	printer  *Printer
	streams  []*stream
	order    int    // in the latest request
	note     string // not printed yet
	finished bool
}

// stream is the progress in one file.
type stream struct {
	reader   *reader
	name     string
	skipped  bool // only its kept output is printed
	toStderr bool
	out      output.LogWriter

	position *int64 // from which to resume; nil lets the node find the tail
	ended    bool   // in the latest request
	err      error  // of the latest request
}

// piece is output with the time by which it had been written.
type piece struct {
	stream *stream
	data   []byte
	time   time.Time // zero if it is unknown
	isEnd  bool      // a last line without a newline is complete
}

// newReader returns a reader that has read nothing. The tail applies only to the tasks of the first listing.
func (p *Printer) newReader(source Source, isFirstListing bool) *reader {
	r := &reader{printer: p, note: source.Note}
	r.streams = []*stream{{name: "stdout"}, {name: "stderr", skipped: !source.Both && !p.Stderr && p.Layout != Merged}}
	if p.Stderr {
		r.streams = r.streams[1:]
	}

	for i, s := range r.streams {
		s.reader = r
		s.toStderr = i == 1 && p.Layout != Merged && (p.Grep == nil || s.skipped) // all matches belong to the result
		s.out.To = p.cmd.OutOrStdout()
		if s.toStderr {
			s.out.To = p.cmd.ErrOrStderr()
		}
		if p.Layout != Plain || p.Timestamps || source.Prefix != "" || p.Grep != nil {
			s.out.Shared = &p.shared
		}
		if !isFirstListing {
			s.position = new(int64(0))
		}
	}
	return r
}

// isFinal reports whether the task's output is read for the last time.
func (r *reader) isFinal() bool { return r.Done || !r.printer.more }

func (r *reader) failure() error {
	for _, s := range r.streams {
		if s.err != nil {
			return s.err
		}
	}
	return nil
}

func (r *reader) printNote() {
	if r.note != "" {
		r.printer.Notef("%s", r.note)
		r.note = ""
	}
}

func (s *stream) handleFrame(frame logstream.Frame) error {
	r := s.reader
	p := r.printer
	switch frame.Type {
	case logstream.Start:
		s.position = new(frame.Position)
		s.err = nil
		p.hasOutput = p.hasOutput || frame.Written > 0
	case logstream.Data:
		s.position = new(frame.Position)
		p.hasOutput = true
		r.printNote()
		next := piece{stream: s, data: frame.Data}
		if frame.Time != 0 {
			next.time = time.UnixMilli(frame.Time)
		}
		return p.add(next)
	case logstream.Rotated:
		p.Notef("warning: earlier %s of task %s has been rotated away", s.name, r.Task)
	case logstream.Error:
		s.fail(&client.StatusError{Code: frame.Status, Text: frame.Message})
	case logstream.End:
		s.ended = true
		if !slices.ContainsFunc(r.streams, func(s *stream) bool { return !s.ended }) {
			return r.finish()
		}
	}
	return nil
}

// fail records an error, and warns about it if the task is followed.
func (s *stream) fail(err error) {
	r := s.reader
	if cli.HasStatus(err, http.StatusNotFound) {
		if !r.Done { // a task that is starting has no files yet
			s.err = nil
			return
		}
		err = errDeleted
	}

	if !r.isFinal() && !r.Offline && r.failure() == nil {
		r.printer.Notef("warning: %s: %v", r.Name, cli.DescribeError(err, r.printer.nodes))
	}
	s.err = err
}

// finish prints the last lines of a task whose files have ended, and handles its failure.
func (r *reader) finish() error {
	p := r.printer
	r.finished = true
	r.printNote()

	var pieces []piece
	failure := r.failure()
	isUnread := r.streams[0].position == nil || *r.streams[0].position == 0
	if failure != nil && r.isFinal() && isUnread {
		pieces = r.readKeptOutput()
	}
	isSkipped := failure != nil && pieces == nil && r.Optional && r.Done
	if isSkipped {
		p.skip(r.Source, failure)
	}

	isHandled := pieces != nil || isSkipped
	for _, s := range r.streams {
		if isHandled {
			s.err = nil
		}
		pieces = append(pieces, piece{stream: s, isEnd: true})
	}
	for _, next := range pieces {
		if err := p.add(next); err != nil {
			return err
		}
	}
	return nil
}

// add prints a piece, or collects it for the tail.
func (p *Printer) add(next piece) error {
	if p.tail != nil {
		p.tail.pieces = append(p.tail.pieces, next)
		return nil
	}

	s := next.stream
	if next.isEnd {
		return s.out.Flush()
	}
	s.out.Prefix = s.reader.Prefix
	if p.NoPrefix {
		s.out.Prefix = ""
	}
	if p.Timestamps && !next.time.IsZero() {
		s.out.Prefix += next.time.UTC().Format("2006-01-02T15:04:05.000000000Z ")
	}

	var to io.Writer = &s.out
	if p.verbatim {
		to = s.out.To
	}
	_, err := to.Write(next.data)
	return err
}

// listFailures returns nothing if the request fails, because kept output is only a fallback.
func (p *Printer) listFailures() (all []apitypes.TaskFailure) {
	if p.nodes.GetJSON(p.cmd.Context(), apitypes.FailuresPath, &all) != nil {
		return nil
	}
	return all
}

// latestFailure returns nil if no failure in the list applies to the source.
func (r *reader) latestFailure(list []apitypes.TaskFailure) *apitypes.TaskFailure {
	kept := r.Kept
	if kept == nil {
		kept = func(f apitypes.TaskFailure) bool { return f.Task == r.Task }
	}
	for _, f := range slices.Backward(list) {
		if !f.Time.Before(r.printer.Since.Time) && kept(f) {
			return &f
		}
	}
	return nil
}

// readKeptOutput returns the end of a failed task's output, which the cluster stores. It is a fallback: if it returns
// nil, the caller reports why the node's own copy is unavailable.
func (r *reader) readKeptOutput() (pieces []piece) {
	p := r.printer
	f := r.latestFailure(p.failures())
	if f == nil {
		return nil
	}
	var withOutput []apitypes.TaskFailure
	err := p.nodes.GetJSON(p.cmd.Context(), apitypes.FailuresPath+"?task="+url.QueryEscape(f.Task), &withOutput)
	f = r.latestFailure(withOutput)
	if err != nil || f == nil {
		return nil
	}

	p.hasOutput = true
	p.Notef("the cluster has kept the end of the output of %s, which failed on %s %s ago (%s):",
		f.Task, f.Node, output.Since(f.Time), f.Message)
	for _, s := range r.streams {
		text := map[string][]byte{"stdout": f.Stdout, "stderr": f.Stderr}[s.name]
		selected := piece{stream: s, time: f.Time}
		for line := range bytes.Lines([]byte(output.EscapeLines(string(text)))) {
			if !p.isAfterUntil(f.Time) && (p.Grep == nil || p.Grep.Match(bytes.TrimSuffix(line, []byte("\n")))) {
				selected.data = append(selected.data, line...)
			}
		}
		pieces = append(pieces, selected)
	}
	return pieces
}
