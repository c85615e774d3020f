package nameserver

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"time"

	"muster/node/network/dns/record"
)

// lookupRequest and lookupResponse are the messages with which muster-net looks up a name through the daemon. The two
// processes may run different releases.
type (
	lookupRequest struct {
		Name string `json:"name"`
	}
	lookupResponse struct {
		Entry record.Entry `json:"entry"`
		Error string       `json:"error,omitempty"`
	}
)

// serveLookup resolves one .mesos name for muster-net.
func (s *Server) serveLookup(ctx context.Context, conn *net.UnixConn) {
	var request lookupRequest
	err := conn.SetDeadline(time.Now().Add(record.RefreshTimeout))
	if err = errors.Join(err, json.NewDecoder(conn).Decode(&request)); err == nil {
		var response lookupResponse
		from := s.handler.currentSources()
		response.Entry, err = from.mesos.lookup(ctx, record.Canonical(request.Name), s.handler.indexOf(from))
		if err != nil {
			response.Error = err.Error()
		}
		err = json.NewEncoder(conn).Encode(response)
	}
	if err != nil {
		s.log.Debug("failed to serve a lookup to muster-net", "err", err)
	}
}

// requestLookup resolves a .mesos name through the daemon.
func requestLookup(ctx context.Context, dir, name string) (record.Entry, error) {
	conn, err := dialUnix("unix", dir, recordsSocket)
	if err != nil {
		return record.Entry{}, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // unblocks pending I/O; the error is irrelevant
	var response lookupResponse
	if err = json.NewEncoder(conn).Encode(lookupRequest{Name: name}); err == nil {
		err = json.NewDecoder(conn).Decode(&response)
	}
	if err == nil && response.Error != "" {
		err = errors.New(response.Error)
	}
	return response.Entry, err
}
