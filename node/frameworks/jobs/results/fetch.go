package results

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/isolate"
	"muster/isolate/lib/backoff"
	"muster/node/agent/state"
	"muster/node/frameworks/jobs"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/tenant"
	"muster/p2p/host"
)

// retryPeriod is how long a fetch waits for a node or a leader, in which a daemon can restart.
const retryPeriod = 2 * time.Minute

type unpackFunc = func(dir string, archive io.Reader) error

// InputsOf returns the function that fetches a task's inputs, or nil if it has none.
func (s *Service) InputsOf(t *state.Task) isolate.Inputs {
	marked := func(l *mesos.Label) bool { return l.GetKey() == jobs.InputsLabel }
	if !isJobTask(t) || !slices.ContainsFunc(t.Info.GetLabels().GetLabels(), marked) {
		return nil
	}
	task := t.Info.GetTaskId().GetValue()
	owner := path.Dir(tenant.PathOfTask(t.Framework, task))
	return func(ctx context.Context, unpack unpackFunc) error {
		var l list
		err := retry(ctx, func() (_ bool, err error) {
			l, err = s.requestList(ctx, task, s.cfg.Self)
			return false, err
		})
		if err != nil {
			return fmt.Errorf("failed to list the results of the dependencies: %w", err)
		}
		for _, peer := range slices.Sorted(maps.Keys(l.ByPeer)) {
			d := &download{Task: task, owner: owner, peer: peer, inputs: l.ByPeer[peer], unpack: unpack}
			if err := retry(ctx, func() (bool, error) { return s.resume(ctx, d) }); err != nil {
				in := d.inputs[d.Skip]
				return fmt.Errorf("failed to get the results of item %d of %s from %s: %w", in.Item, in.Job, in.Host, err)
			}
		}
		return nil
	}
}

func isJobTask(t *state.Task) bool {
	return t.Framework.GetPrincipal() == acl.BuiltInPrincipal && t.Framework.GetName() == "metronome"
}

// retry calls try until it succeeds, fails permanently, or has kept failing without progress for retryPeriod.
func retry(ctx context.Context, try func() (progress bool, err error)) error {
	delay := backoff.Backoff{Min: time.Second, Max: 10 * time.Second}
	var firstFailure time.Time
	for {
		progress, err := try()
		if progress || firstFailure.IsZero() {
			firstFailure = time.Now()
		}
		if err == nil || isPermanent(err) || time.Since(firstFailure) >= retryPeriod {
			return err
		}
		if !backoff.Sleep(ctx, delay.Next()) {
			return context.Cause(ctx)
		}
	}
}

// download is the transfer of a task's inputs from one node.
type download struct {
	request
	owner, peer string
	inputs      []input
	unpack      unpackFunc
}

// resume downloads the remaining inputs, and reports whether it has completed any.
func (s *Service) resume(ctx context.Context, d *download) (progress bool, _ error) {
	release, err := s.streams.Acquire(ctx, d.owner)
	if err != nil {
		return false, err
	}
	defer release()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	conn, err := s.dial(ctx, d.peer)
	if err != nil {
		return false, err
	}
	context.AfterFunc(ctx, func() { abort(conn) })
	stream, done := s.cfg.Pace(ctx, d.peer, deadlineConn{conn})
	defer done()
	if err := json.NewEncoder(stream).Encode(d.request); err != nil {
		return false, err
	}
	for from := bufio.NewReader(stream); d.Skip < len(d.inputs); d.Skip, progress = d.Skip+1, true {
		in, archive := d.inputs[d.Skip], &archiveReader{from: from}
		err := d.unpack(path.Join("inputs", in.Job, strconv.Itoa(in.Item)), archive)
		switch {
		case archive.err != nil && archive.err != io.EOF:
			return progress, archive.err
		case err != nil:
			return progress, permanentError{err}
		case archive.err == nil:
			return progress, permanentError{errors.New("the archive has trailing data")}
		}
	}
	return progress, nil
}

// dial opens a stream to a node, which may be this one.
func (s *Service) dial(ctx context.Context, peer string) (net.Conn, error) {
	switch peer {
	case "":
		return nil, permanentError{errors.New("the node has left the cluster: run that job again")}
	case s.cfg.Self:
		near, far := net.Pipe()
		go func() { _ = s.Serve(ctx, far, peer) }() // the reader gets the error, and ends the call by closing the pipe
		return near, nil
	}
	conn, err := s.cfg.Dial(ctx, peer)
	if errors.Is(err, host.ErrNoProtocol) {
		return nil, errors.New("the node is suspended: repair it, and retry the run")
	}
	if err != nil {
		cause, _, _ := strings.Cut(err.Error(), "\n") // a dial error continues with a line for each address
		return nil, fmt.Errorf("the node is unreachable (%s): retry the run when it is back", cause)
	}
	return conn, nil
}

// abort closes a stream without waiting for its peer.
func abort(conn net.Conn) {
	if s, ok := conn.(host.Stream); ok {
		_ = s.Reset() // the stream is unusable either way
	}
	_ = conn.Close()
}
