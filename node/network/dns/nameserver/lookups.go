package nameserver

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/netmap"
	"muster/node/network/dns/record"
)

// lookupRequest and lookupResponse are the messages with which muster-net looks up a name through the daemon. The two
// processes may run different releases.
type (
	lookupRequest struct {
		Name string       `json:"name"`
		Keys []netmap.Key `json:"keys,omitempty"` // entries to add to a partial map, instead of a lookup
		Used netmap.Key   `json:"used,omitempty"` // an entry to keep there, instead of a lookup
	}
	lookupResponse struct {
		Entry record.Entry `json:"entry"`
		Error string       `json:"error,omitempty"`
	}
)

// serveLookup resolves one .mesos name, or fetches or keeps entries of the map, for muster-net.
func (s *Server) serveLookup(ctx context.Context, conn *net.UnixConn) {
	var request lookupRequest
	err := conn.SetDeadline(time.Now().Add(record.RefreshTimeout))
	if err = errors.Join(err, json.NewDecoder(conn).Decode(&request)); err == nil {
		var response lookupResponse
		from := s.handler.currentSources()
		switch x := s.handler.indexOf(from); {
		case request.Used != "":
			s.handler.keep(request.Used)
		case len(request.Keys) > 0:
			if _, covered := s.handler.fetch(x, request.Keys...); !covered {
				err = errors.New("no voter has responded")
			}
		default:
			response.Entry, err = from.mesos.lookup(ctx, record.Canonical(request.Name), x)
		}
		if err != nil {
			response.Error = err.Error()
		}
		err = json.NewEncoder(conn).Encode(response)
	}
	if err != nil {
		s.log.Debug("failed to serve a lookup to muster-net", "err", err)
	}
}

// requestFetch makes the daemon fetch entries of the map, and waits until they have arrived through the map's file.
func requestFetch(ctx context.Context, dir string, keys []netmap.Key, currentMap func() *netmap.Map) error {
	if _, err := requestLookup(ctx, dir, lookupRequest{Keys: keys}); err != nil {
		return err
	}
	for delay := time.Millisecond; !currentMap().Covers(keys...); delay = min(2*delay, minRetry) {
		if !backoff.Sleep(ctx, delay) {
			return ctx.Err()
		}
	}
	return nil
}

// requestLookup sends a request to the daemon.
func requestLookup(ctx context.Context, dir string, request lookupRequest) (record.Entry, error) {
	conn, err := dialUnix("unix", dir, recordsSocket)
	if err != nil {
		return record.Entry{}, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // unblocks pending I/O; the error is irrelevant
	var response lookupResponse
	if err = json.NewEncoder(conn).Encode(request); err == nil {
		err = json.NewDecoder(conn).Decode(&response)
	}
	if err == nil && response.Error != "" {
		err = errors.New(response.Error)
	}
	return response.Entry, err
}
