package logs

import (
	"context"
	"errors"
	"net/http"

	"muster/cmd/muster/cli"
	"muster/node/api/logsource"
)

var errNoAccessLog = errors.New("the node has no access log until it is upgraded")

// accessStream is the progress in the access log of one service on one node.
type accessStream struct {
	printer *Printer
	slots   chan struct{} // see accessLogs
	node    logsource.AccessNode
	service string
	next    logsource.Selection

	response chan accessResponse // nil unless a request has been sent and not received
	lines    []string            // received, but not printed yet
	more     bool                // the node has further lines
	err      error               // of the latest request
}

type accessResponse struct {
	page logsource.Page
	err  error
}

func (s *accessStream) hasMore() bool { return s.more && s.err == nil }

// request requests the next page in the background, unless a request is in progress.
func (s *accessStream) request(ctx context.Context) {
	if s.response != nil {
		return
	}
	response := make(chan accessResponse, 1)
	s.response = response
	if s.node.Offline {
		response <- accessResponse{err: ErrOffline}
		return
	}

	query := s.next.Query()
	query.Set("node", s.node.Peer)
	query.Set("service", s.service)
	go func() {
		s.slots <- struct{}{}
		defer func() { <-s.slots }()

		var r accessResponse
		r.err = s.printer.nodes.GetJSON(ctx, logsource.AccessPath+"?"+query.Encode(), &r.page)
		response <- r
	}()
}

// receive waits for the response to request. After a failure, the next request continues at the same place.
func (s *accessStream) receive() {
	r := <-s.response
	s.response = nil
	s.err = r.err
	if cli.HasStatus(r.err, http.StatusNotFound) && s.next.Cursor == "" { // a node of 0.7.0
		s.err = errNoAccessLog
	}
	if s.err != nil {
		return
	}

	s.lines = append(s.lines, r.page.Lines...)
	s.more = r.page.More && r.page.Cursor != s.next.Cursor
	s.next.Cursor = r.page.Cursor
	if r.page.Rotated {
		s.printer.Warn("earlier requests for " + s.service + " have been rotated away on " + s.node.Name)
	}
	if r.page.Dropped > 0 {
		s.printer.Notef("warning: %s failed to log requests for %s (%d)", s.node.Name, s.service, r.page.Dropped)
	}
}
