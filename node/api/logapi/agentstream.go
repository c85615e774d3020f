package logapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/api/logstream"
	"muster/node/feature"
)

// The pause before another attempt to reach an agent doubles between these limits.
const minRetryPause, maxRetryPause = 200 * time.Millisecond, 3 * time.Second

// maxConnecting limits the agents from which one request awaits a response. The lookup of an unknown agent is
// expensive, and a request can name thousands.
const maxConnecting = 128

// agentStream reads the files of one agent, and resumes after failures. Only the goroutine of run uses it.
type agentStream struct {
	api       *API
	caller    *http.Request
	slots     chan struct{} // see agentClient
	selection logstream.Request
	files     []*remoteFile // sorted by Order

	existing chan logstream.Frame // to mergeExisting; closed when isCurrent is set
	merged   <-chan struct{}      // closed when all agents' existing output has been sent
	sendNew  sendFunc

	isCurrent  bool
	progressed bool  // the latest attempt has received output
	sendErr    error // the client is gone
}

// remoteFile is a file of the request. Its From is the position that the client has been sent.
type remoteFile struct {
	logstream.File
	index  int // in the client's request
	failed bool
	ended  bool
}

// run returns nil when all files have ended. A failure of the agent is reported in frames.
func (s *agentStream) run(ctx context.Context) error {
	for pause := minRetryPause; ; pause = min(2*pause, maxRetryPause) {
		s.progressed = false
		err := s.read(ctx)
		if s.progressed {
			pause = minRetryPause
		}
		if err == nil {
			err = errors.New("the agent has omitted the file") // if one remains
		}

		// Without Follow, a stream that was interrupted gets another attempt before its files fail.
		if ctx.Err() == nil && (s.selection.Follow || !s.progressed) {
			s.reportFailure(ctx, err)
		}
		s.files = slices.DeleteFunc(s.files, func(f *remoteFile) bool { return f.ended })
		if s.selection.Follow || len(s.files) == 0 {
			s.becomeCurrent()
		}
		if s.sendErr != nil || len(s.files) == 0 {
			return s.sendErr
		}
		if !backoff.Sleep(ctx, pause) {
			return context.Cause(ctx)
		}
	}
}

// reportFailure sends one error for each unfinished file, and ends those that are not followed.
func (s *agentStream) reportFailure(ctx context.Context, err error) {
	status := http.StatusServiceUnavailable
	if feature.Status(err) == http.StatusForbidden {
		status = http.StatusForbidden
	}
	isOver := !s.selection.Until.IsZero() && s.selection.Until.At.Before(time.Now())

	for _, f := range s.files {
		if !f.ended && !f.failed {
			s.forward(ctx, f, logstream.Frame{Type: logstream.Error, Status: status, Message: err.Error()})
		}
		if !f.ended && (isOver || !s.selection.Follows(f.File)) {
			s.forward(ctx, f, logstream.Frame{Type: logstream.End})
		}
	}
}

func (s *agentStream) becomeCurrent() {
	if !s.isCurrent {
		s.isCurrent = true
		close(s.existing)
	}
}

// forward passes on a frame of a file, and records the file's progress. It takes ownership of the frame's data.
func (s *agentStream) forward(ctx context.Context, f *remoteFile, frame logstream.Frame) {
	switch frame.Type {
	case logstream.Start, logstream.Data:
		f.From = new(frame.Position)
		f.failed = false
		s.progressed = s.progressed || frame.Type == logstream.Data
	case logstream.Error:
		f.failed = true
	case logstream.End:
		f.ended = true
	}
	if s.sendErr != nil {
		return
	}

	frame.File = f.index
	if !s.isCurrent {
		select {
		case s.existing <- frame:
		case <-ctx.Done():
			s.sendErr = context.Cause(ctx)
		}
		return
	}
	select {
	case <-s.merged:
		s.sendErr = s.sendNew(frame)
	case <-ctx.Done():
		s.sendErr = context.Cause(ctx)
	}
}

// receive handles a frame from the agent, which may be confined and is therefore not trusted.
func (s *agentStream) receive(ctx context.Context, frame logstream.Frame) error {
	if frame.Type == logstream.Current {
		s.becomeCurrent()
	}
	if !frame.ConcernsFile() {
		return nil
	}
	if frame.File >= len(s.files) || s.files[frame.File].ended {
		return fmt.Errorf("%w: unexpected file %d", logstream.ErrInvalid, frame.File)
	}
	s.forward(ctx, s.files[frame.File], frame)
	return s.sendErr
}

// read makes one attempt to read the remaining files.
func (s *agentStream) read(ctx context.Context) error {
	req := s.selection
	req.Files = make([]logstream.File, len(s.files))
	for i, f := range s.files {
		req.Files[i] = f.File
	}
	body, err := json.Marshal(req)
	if err != nil {
		return err
	}
	receiveCopy := func(frame logstream.Frame) error {
		frame.Data = bytes.Clone(frame.Data)
		return s.receive(ctx, frame)
	}

	agent := agentClient{agents: s.api.cfg.Agents, caller: s.caller, slots: s.slots, id: req.Files[0].Agent}
	response, cancel, err := agent.send(ctx, http.MethodPost, logstream.Path, body)
	if errors.Is(err, ErrOwnAgent) {
		return s.api.reader.Read(ctx, s.api.cfg.Files(s.caller), req, receiveCopy)
	}
	if lacksRoute(err) {
		return s.api.reader.Read(ctx, pagedSource{ctx, agent}, req, receiveCopy)
	}
	if err != nil {
		return err
	}
	defer cancel()
	defer response.Body.Close()

	frames := logstream.NewReader(response.Body, cancel)
	for {
		frame, err := frames.Next()
		if err != nil {
			return fmt.Errorf("lost the connection to the task's node: %w", err)
		}
		if err := s.receive(ctx, frame); err != nil || frame.Type == logstream.Finished {
			return err
		}
	}
}

// agentClient sends requests to one agent on behalf of a caller.
type agentClient struct {
	agents Agents
	caller *http.Request
	slots  chan struct{} // has an element for each of the caller's pending requests
	id     string
}

// rejection is an agent's response with a status other than 200.
type rejection struct{ error }

func (r rejection) Unwrap() error { return r.error }

// send returns a successful response, and a function that interrupts it. The caller must call that function.
func (c agentClient) send(ctx context.Context, method, target string, body []byte) (*http.Response, func(), error) {
	select {
	case c.slots <- struct{}{}:
		defer func() { <-c.slots }()
	case <-ctx.Done():
		return nil, nil, context.Cause(ctx)
	}

	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(logstream.SilenceTimeout, func() { cancel(logstream.ErrSilent) })
	defer timer.Stop()

	response, err := c.roundTrip(ctx, method, target, body)
	if err != nil {
		cancel(nil)
		return nil, nil, err
	}
	return response, func() { cancel(nil) }, nil
}

func (c agentClient) roundTrip(ctx context.Context, method, target string, body []byte) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, method, target, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	response, err := c.agents.Forward(c.caller, c.id, request)
	if err != nil {
		return nil, feature.WithDefaultStatus(err, http.StatusServiceUnavailable)
	}
	if response.StatusCode == http.StatusOK {
		return response, nil
	}

	defer response.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(response.Body, 1000)) // a truncated message is more useful than none
	return nil, rejection{feature.Errorf(response.StatusCode, "%s", bytes.TrimSpace(text))}
}
