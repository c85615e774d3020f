package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
)

const (
	sessionTimeout = 10 * time.Second // a dead leader's record disappears after this time, as in Mesos
	retryAfter     = 5 * time.Second
	recreateAfter  = time.Second // delay before a deleted record is created again
	lookupTimeout  = 3 * time.Second
)

var (
	errExpired      = errors.New("the session has expired")
	errDeleted      = errors.New("the leader's record in ZooKeeper was deleted or changed")
	errUnresponsive = errors.New("no ZooKeeper server is responding")
)

// Announcer maintains the leader's record in ZooKeeper. It works in the background, so ZooKeeper never delays the
// cluster.
type Announcer struct {
	place Location
	log   *slog.Logger

	turn  sync.Mutex // held while Run is running, so that calls do not overlap
	mu    sync.Mutex
	state State
}

// State is the status of the leader's record.
type State struct {
	Registered bool
	Since      time.Time // when Registered or Err last changed; zero if this node has never been the leader
	Err        string    // why the record is not registered
}

// New returns an Announcer. It does not connect until Run is called.
func New(p Location, log *slog.Logger) *Announcer { return &Announcer{place: p, log: log} }

// Location returns the location of the records.
func (a *Announcer) Location() Location { return a.place }

// State returns the status of the record.
func (a *Announcer) State() State {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.state
}

// Run keeps the leader's record in ZooKeeper until ctx is canceled, and then removes the record. If Run is still active
// for an earlier term, the new call waits for it to finish.
func (a *Announcer) Run(ctx context.Context, info *mesos.MasterInfo) {
	a.turn.Lock()
	defer a.turn.Unlock()
	defer func() { a.setState(false, nil) }()
	for {
		err := a.runSession(ctx, info)
		if ctx.Err() != nil {
			return
		}
		a.setState(false, err)
		wait := retryAfter
		if errors.Is(err, errDeleted) {
			wait = recreateAfter
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
	}
}

// setState updates the status of the record and logs changes.
func (a *Announcer) setState(kept bool, err error) {
	now := State{Registered: kept, Since: time.Now()}
	if err != nil {
		now.Err = err.Error()
	}
	a.mu.Lock()
	same := a.state.Registered == now.Registered && a.state.Err == now.Err
	if !same {
		a.state = now
	}
	a.mu.Unlock()
	switch {
	case same:
	case kept:
		a.log.Info("announced the leader in ZooKeeper", "at", a.place.String())
	case err != nil:
		a.log.Warn("failed to announce the leader in ZooKeeper; clients that use only zk:// cannot find it", "at", a.place.String(), "err", err)
	}
}

// runSession registers the leader in a new ZooKeeper session, and returns when the session ends or ctx is canceled. The
// records are ephemeral and disappear with the session.
func (a *Announcer) runSession(ctx context.Context, info *mesos.MasterInfo) error {
	lost := make(chan error, 1)
	end := func(why error) {
		select {
		case lost <- why:
		default:
		}
	}
	servers, err := resolve(ctx, a.place.Servers, net.DefaultResolver.LookupHost)
	if err != nil {
		return err
	}
	var line serverConn
	conn, events, err := zk.Connect(servers, sessionTimeout, zk.WithLogInfo(false), zk.WithLogger(discardLogger{}), zk.WithDialer(line.dial))
	if err != nil {
		return err
	}
	hangUp := func() {
		conn.Close() // removes the records if a server responds within a second
		line.close()
	}
	var received sync.WaitGroup
	received.Go(func() {
		silence := time.AfterFunc(sessionTimeout, func() {
			end(errUnresponsive)
			hangUp() // force the close: a starting server may accept a connection and never respond
		})
		defer silence.Stop()
		for e := range events { // closed by conn.Close
			switch e.State {
			case zk.StateExpired, zk.StateAuthFailed:
				end(errExpired)
			case zk.StateDisconnected:
				silence.Reset(sessionTimeout)
			case zk.StateHasSession:
				silence.Stop()
			}
		}
	})
	defer received.Wait()
	defer hangUp()
	defer context.AfterFunc(ctx, hangUp)() // also unblocks calls that are waiting for a server
	watches, err := a.write(conn, info)
	if err != nil {
		select {
		case why := <-lost:
			return why
		default:
			return err
		}
	}
	a.setState(true, nil)
	var event zk.Event
	select {
	case <-ctx.Done():
		return nil
	case err := <-lost:
		return err
	case event = <-watches[0]:
	case event = <-watches[1]:
	}
	if event.Type == zk.EventNotWatching {
		return fmt.Errorf("the ZooKeeper session was closed: %w", event.Err)
	}
	return errDeleted
}

// resolve returns the ip:port addresses of the ZooKeeper servers, skipping names that do not resolve. The ZooKeeper
// client would fail entirely if a single name did not resolve.
func resolve(
	ctx context.Context, servers []string, lookup func(context.Context, string) ([]string, error),
) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	found, errs := make([][]string, len(servers)), make([]error, len(servers))
	var lookups sync.WaitGroup
	for i, server := range servers {
		lookups.Go(func() {
			host, port, _ := net.SplitHostPort(server) // Parse has already validated the address
			found[i], errs[i] = lookup(ctx, host)
			for j, ip := range found[i] {
				found[i][j] = net.JoinHostPort(ip, port)
			}
		})
	}
	lookups.Wait()
	if all := slices.Concat(found...); len(all) > 0 {
		return all, nil
	}
	return nil, fmt.Errorf("failed to resolve any ZooKeeper server: %w", errors.Join(errs...))
}

// serverConn tracks the connection to a server so that it can be closed. The ZooKeeper client would wait more than a
// minute for an unresponsive server.
type serverConn struct {
	mu   sync.Mutex
	conn net.Conn
	down bool
}

func (l *serverConn) dial(network, address string, timeout time.Duration) (net.Conn, error) {
	conn, err := net.DialTimeout(network, address, timeout)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn = conn; l.down {
		return nil, errors.Join(net.ErrClosed, conn.Close())
	}
	return conn, nil
}

// close closes the connection and makes later dials fail.
func (l *serverConn) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.down = true; l.conn != nil {
		_ = l.conn.Close() // normally the client has already closed it
	}
}

// discardLogger drops the ZooKeeper client's log. The errors that it returns contain everything relevant.
type discardLogger struct{}

func (discardLogger) Printf(string, ...any) {}

// write creates the two ZooKeeper records that a Mesos master registers, and watches them. One record is JSON, for
// newer clients, and the other is protobuf, for older clients.
// Mesos: src/master/contender/zookeeper.cpp, and src/zookeeper/group.cpp, GroupProcess::doJoin.
func (a *Announcer) write(conn *zk.Conn, info *mesos.MasterInfo) (watches [2]<-chan zk.Event, err error) {
	text, err := mesos.MarshalJSON(info)
	if err != nil {
		return watches, fmt.Errorf("encode the record: %w", err)
	}
	message, err := proto.Marshal(info)
	if err != nil {
		return watches, fmt.Errorf("encode the record: %w", err)
	}
	acl := zk.WorldACL(zk.PermAll)
	if a.place.auth != "" {
		if err := conn.AddAuth("digest", []byte(a.place.auth)); err != nil {
			return watches, fmt.Errorf("authenticate: %w", err)
		}
		acl = append(zk.WorldACL(zk.PermRead), zk.ACL{Perms: zk.PermAll, Scheme: "auth"})
	}
	below := ""
	for name := range strings.SplitSeq(strings.Trim(a.place.Path, "/"), "/") {
		below += "/" + name
		if there, _, err := conn.Exists(below); err == nil && there {
			continue
		}
		if _, err := conn.Create(below, nil, 0, acl); err != nil && !errors.Is(err, zk.ErrNodeExists) {
			return watches, fmt.Errorf("make %s: %w", below, err)
		}
	}
	for i, record := range []struct {
		label string
		data  []byte
	}{{"json.info_", text}, {"info_", message}} {
		created, err := conn.Create(path.Join(a.place.Path, record.label), record.data, zk.FlagEphemeral|zk.FlagSequence, acl)
		if err != nil {
			return watches, fmt.Errorf("create a record in %s: %w", a.place.Path, err)
		}
		if _, _, watches[i], err = conn.GetW(created); err != nil {
			return watches, fmt.Errorf("watch %s: %w", created, err)
		}
	}
	return watches, nil
}
