package nameserver

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"muster/node/dns/record"
	"muster/node/network/netmap"
)

const (
	// minRetry and maxRetry limit the time between attempts to connect to muster-net.
	minRetry = 20 * time.Millisecond
	maxRetry = time.Second

	primeInterval = time.Minute // minimum time between the lookups that primeRecords makes
)

// connect connects to muster-net and returns the sockets that it serves, which the caller must close.
func connect(dir string) (*net.UnixConn, sockets, error) {
	conn, err := dialUnix("unixpacket", dir, controlSocket)
	if err != nil {
		return nil, nil, err
	}
	if err := conn.SetReadDeadline(time.Now().Add(controlTimeout)); err != nil {
		return nil, nil, errors.Join(err, conn.Close())
	}
	_, served, err := receiveMessage(conn)
	if err = errors.Join(err, conn.SetReadDeadline(time.Time{})); err != nil {
		return nil, nil, errors.Join(err, served.close(), conn.Close())
	}
	return conn, served, nil
}

// isNotRunning reports whether an error from connect means that muster-net is not running.
func isNotRunning(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ECONNREFUSED)
}

// Release makes muster-net close its sockets, if it is running in dir.
func Release(dir string) error {
	conn, served, err := connect(dir)
	if isNotRunning(err) {
		return nil
	}
	if err != nil {
		return err
	}
	defer conn.Close()
	err = errors.Join(served.close(), conn.SetReadDeadline(time.Now().Add(controlTimeout)))
	if err = errors.Join(err, sendMessage(conn, message{}, nil)); err != nil {
		return err
	}
	_, served, err = receiveMessage(conn)
	return errors.Join(err, served.close())
}

// inherit gets the sockets of a muster-net that has outlived the previous daemon. If there is none, the daemon answers
// from the stored map until Answer provides the current one.
func (s *Server) inherit() {
	conn, served, err := connect(s.cfg.Dir)
	if err == nil {
		s.inherited, s.delegated, err = served, len(served) > 0, conn.Close()
	}
	if err != nil && !isNotRunning(err) {
		s.log.Warn("failed to get the DNS sockets from muster-net", "err", err)
	}
	if s.cfg.ClusterNetwork && !s.delegated {
		m, err := netmap.Load(s.cfg.Dir)
		if err != nil {
			s.log.Warn("service names do not resolve until the leader sends the network map", "err", err)
			m = &netmap.Map{}
		}
		s.handler.sources.currentMap = func() *netmap.Map { return m }
	}
}

// Run hands the queries to muster-net whenever that is running, or takes them back if the cluster network is off. It
// returns when ctx is done. For must have been called for the gateways of all running containers.
func (s *Server) Run(ctx context.Context) error {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	if err := s.inherited.close(); err != nil {
		s.log.Warn("failed to close unused DNS sockets", "err", err)
	}
	s.mu.Unlock()
	if !s.cfg.ClusterNetwork {
		s.setDelegated(false)
		if err := Release(s.cfg.Dir); err != nil {
			s.log.Warn("failed to take the DNS sockets back from muster-net", "err", err)
		}
		return nil
	}
	var all sync.WaitGroup
	defer all.Wait()
	zone := s.handler.currentSources().mesos
	all.Go(func() { zone.saved.run(ctx) })
	all.Go(func() { s.primeRecords(ctx, zone) })
	all.Go(func() {
		err := serveUnix(ctx, "unix", s.cfg.Dir, recordsSocket, func(conn *net.UnixConn) { s.serveLookup(ctx, conn) })
		if err != nil {
			s.log.Warn("muster-net cannot get current .mesos records from the daemon", "err", err)
		}
	})
	for delay := minRetry; ; delay = min(2*delay, maxRetry) {
		err := s.delegate(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if s.setDelegated(false) {
			s.log.Info("the daemon answers DNS queries until muster-net is back")
			s.log.Debug("lost the DNS control connection to muster-net", "err", err)
			delay = minRetry
		}
		sleep(ctx, delay)
	}
}

// setDelegated stops or resumes reading from the sockets, and reports whether that is a change.
func (s *Server) setDelegated(delegated bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.delegated == delegated || s.closed {
		return false
	}
	if s.delegated = delegated; delegated {
		s.listeners.serve(nil)
	} else {
		s.listeners.serve(s.sockets)
	}
	return true
}

// delegate keeps muster-net supplied with the sockets, until ctx is done or the connection to it ends.
func (s *Server) delegate(ctx context.Context) error {
	conn, served, err := connect(s.cfg.Dir)
	if err != nil {
		return err
	}
	var reader sync.WaitGroup
	defer reader.Wait()
	defer conn.Close()
	if err := served.close(); err != nil {
		return err
	}
	ended := make(chan error, 1)
	reader.Go(func() { ended <- s.receiveStatus(conn) })
	for signal(s.changed); ; {
		select {
		case <-ctx.Done():
			return nil
		case err := <-ended:
			return err
		case <-s.whenTCPIsDue():
			s.retryTCP()
		case <-s.changed:
			if err := s.sendSockets(conn); err != nil {
				return err
			}
		}
	}
}

// whenTCPIsDue returns a timer for retryTCP, which queries do not trigger while muster-net answers them. It returns nil
// if all TCP ports are open.
func (s *Server) whenTCPIsDue() <-chan time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.udpOnly) == 0 {
		return nil
	}
	return time.After(tcpRetry)
}

func (s *Server) sendSockets(conn *net.UnixConn) error {
	s.mu.Lock() // keeps the descriptors open
	defer s.mu.Unlock()
	if s.closed {
		return net.ErrClosed
	}
	return sendMessage(conn, message{Settings: s.handler.currentSources().settings}, s.sockets)
}

// receiveStatus applies muster-net's messages until the connection ends. The first one confirms that it is serving.
func (s *Server) receiveStatus(conn *net.UnixConn) error {
	for {
		m, attached, err := receiveMessage(conn)
		if err = errors.Join(err, attached.close()); err != nil {
			return err
		}
		s.setDelegated(true)
		s.handler.forwarder.setFailing(m.UpstreamFailing, s.handler.upstreams())
	}
}

// primeRecords looks up the cluster's own names when containers start. A node with tasks then has records to save even
// if nobody has queried it. In a small cluster, any lookup causes all names to be saved.
func (s *Server) primeRecords(ctx context.Context, zone *mesosZone) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.launched:
		}
		for _, name := range []string{"leader." + record.Zone, "master." + record.Zone} {
			if _, err := zone.lookup(ctx, name, nil); err != nil {
				s.log.Debug("failed to look up a name in advance", "name", name, "err", err)
			}
		}
		sleep(ctx, primeInterval)
	}
}
