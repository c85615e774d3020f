package nameserver

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate/lib/backoff"
	"muster/node/netmap"
	"muster/node/network/dns/record"
)

const (
	// minRetry and maxRetry limit the time between attempts to connect to muster-net.
	minRetry = 20 * time.Millisecond
	maxRetry = time.Second

	primeInterval = time.Minute // minimum time between the lookups that primeRecords makes
	// The interval grows with the delay, and thus with the cluster. The lookups of thousands of workers would otherwise
	// reach the voters throughout a rollout.
	primeIntervalPerDelay = 60
)

// connect connects to muster-net and returns the DNS sockets that muster-net is serving. The caller must close the
// sockets.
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

// Release tells the muster-net process that uses dir to close its DNS sockets. It does nothing if no such process is
// running.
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

// inherit obtains the DNS sockets from a muster-net process that is still running from before the daemon restarted. If
// no such process exists, the daemon answers queries from the network map on disk until SetRecords supplies the current
// map.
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

// Run lets muster-net answer the DNS queries whenever muster-net is running. If the cluster network is off, the daemon
// answers them instead. Run returns when ctx is done. Before calling Run, call AddressFor with the gateway of each
// running container.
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
	retry := backoff.Backoff{Min: minRetry, Max: maxRetry}
	for {
		err := s.delegate(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if s.setDelegated(false) {
			s.log.Info("the daemon answers DNS queries until muster-net is back")
			s.log.Debug("lost the DNS control connection to muster-net", "err", err)
			retry.Reset()
		}
		backoff.Sleep(ctx, retry.Next())
	}
}

// setDelegated records whether muster-net answers the queries, and stops or resumes the daemon's own reads accordingly.
// It reports whether the state changed.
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

// delegate sends the DNS sockets to muster-net, and sends them again whenever they change. It returns when ctx is done
// or the connection closes.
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

// whenTCPIsDue returns a timer that fires when retryTCP should run, or nil if all TCP ports are open. Incoming queries
// normally trigger retryTCP, but the daemon sees no queries while muster-net answers them.
func (s *Server) whenTCPIsDue() <-chan time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.udpOnly) == 0 {
		return nil
	}
	return time.After(tcpRetry)
}

func (s *Server) sendSockets(conn *net.UnixConn) error {
	s.mu.Lock() // prevents the sockets from being closed while they are sent
	defer s.mu.Unlock()
	if s.closed {
		return net.ErrClosed
	}
	return sendMessage(conn, message{Settings: s.handler.currentSources().settings}, s.sockets)
}

// receiveStatus processes status messages from muster-net until the connection closes. The first message confirms that
// muster-net is answering queries.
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

// DelayPriming sets how long the lookups that follow a launch wait. It must be called before Run.
func (s *Server) DelayPriming(delay func() time.Duration) { s.primeDelay = delay }

// primeRecords looks up the cluster's own names whenever containers start. This ensures that a node with tasks has
// records on disk for an outage, even if it has received no queries. In a small cluster, a single lookup causes all
// names to be saved.
func (s *Server) primeRecords(ctx context.Context, zone *mesosZone) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.launched:
		}
		var delay time.Duration
		if s.primeDelay != nil {
			delay = s.primeDelay()
		}
		if !backoff.Sleep(ctx, delay) {
			return
		}
		pause := primeInterval + primeIntervalPerDelay*delay
		for _, name := range []string{"leader." + record.Zone, "master." + record.Zone} {
			if _, err := zone.lookup(ctx, name, nil); err != nil {
				s.log.Debug("failed to look up a name in advance", "name", name, "err", err)
				pause = primeInterval
			}
		}
		backoff.Sleep(ctx, pause)
	}
}
