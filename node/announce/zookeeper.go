package announce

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
	sessionTimeout = 10 * time.Second // after which the record of a leader that died is gone, as Mesos's
	retryAfter     = 5 * time.Second
	recreateAfter  = time.Second // when a record was deleted
	lookupTimeout  = 3 * time.Second
)

var (
	errExpired = errors.New("the session has expired")
	errDeleted = errors.New("its record in ZooKeeper was deleted or changed")
	errSilent  = errors.New("no server answers")
)

// Announcer keeps the record of the node that leads. Whatever ZooKeeper does, nobody waits for it.
type Announcer struct {
	place Place
	log   *slog.Logger

	turn  sync.Mutex // held by Run
	mu    sync.Mutex
	state State
}

// State is how a record stands.
type State struct {
	Kept  bool
	Since time.Time // when it last changed, or what is wrong did; zero: this node has not led
	Err   string    // why it is not kept
}

// New returns an Announcer that has announced nothing.
func New(p Place, log *slog.Logger) *Announcer { return &Announcer{place: p, log: log} }

// Place returns where records are kept.
func (a *Announcer) Place() Place { return a.place }

// State returns how the record stands.
func (a *Announcer) State() State {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.state
}

// Run keeps the record of a leader until ctx ends, and takes it away. One leadership waits for the record of the one before to end.
func (a *Announcer) Run(ctx context.Context, info *mesos.MasterInfo) {
	a.turn.Lock()
	defer a.turn.Unlock()
	defer func() { a.note(false, nil) }()
	for {
		err := a.hold(ctx, info)
		if ctx.Err() != nil {
			return
		}
		a.note(false, err)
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

// note takes in how the record stands, and logs what is new.
func (a *Announcer) note(kept bool, err error) {
	now := State{Kept: kept, Since: time.Now()}
	if err != nil {
		now.Err = err.Error()
	}
	a.mu.Lock()
	same := a.state.Kept == now.Kept && a.state.Err == now.Err
	if !same {
		a.state = now
	}
	a.mu.Unlock()
	switch {
	case same:
	case kept:
		a.log.Info("this leader is announced", "at", a.place.String())
	case err != nil:
		a.log.Warn("this leader is not announced: clients that know zk:// alone do not find it", "at", a.place.String(), "err", err)
	}
}

// hold announces the leader in a session of its own, until that or ctx ends. The record ends with the session.
func (a *Announcer) hold(ctx context.Context, info *mesos.MasterInfo) error {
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
	var line line
	conn, events, err := zk.Connect(servers, sessionTimeout, zk.WithLogInfo(false), zk.WithLogger(silent{}), zk.WithDialer(line.dial))
	if err != nil {
		return err
	}
	hangUp := func() {
		conn.Close() // it takes the records away, if a server answers within a second
		line.cut()
	}
	var heard sync.WaitGroup
	heard.Go(func() {
		silence := time.AfterFunc(sessionTimeout, func() {
			end(errSilent)
			hangUp() // a server that has just begun may take a connection and never answer it
		})
		defer silence.Stop()
		for e := range events { // until Close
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
	defer heard.Wait()
	defer hangUp()
	defer context.AfterFunc(ctx, hangUp)() // a call that waits for a server ends, too
	watches, err := a.write(conn, info)
	if err != nil {
		select {
		case why := <-lost:
			return why
		default:
			return err
		}
	}
	a.note(true, nil)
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
		return fmt.Errorf("the session has ended: %w", event.Err)
	}
	return errDeleted
}

// resolve returns the ip:port addresses of those servers whose names resolve. The ZooKeeper client itself would fail
// if one name did not.
func resolve(
	ctx context.Context, servers []string, lookup func(context.Context, string) ([]string, error),
) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	found, errs := make([][]string, len(servers)), make([]error, len(servers))
	var lookups sync.WaitGroup
	for i, server := range servers {
		lookups.Go(func() {
			host, port, _ := net.SplitHostPort(server) // Parse has checked it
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
	return nil, fmt.Errorf("no server's name resolves: %w", errors.Join(errs...))
}

// line is the connection to a server. The client would wait for one that is silent for more than a minute.
type line struct {
	mu   sync.Mutex
	conn net.Conn
	down bool
}

func (l *line) dial(network, address string, timeout time.Duration) (net.Conn, error) {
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

// cut ends the connection, and any that would follow.
func (l *line) cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.down = true; l.conn != nil {
		_ = l.conn.Close() // the client has closed it where all is well
	}
}

// silent is a log that nobody reads: what matters is in the errors.
type silent struct{}

func (silent) Printf(string, ...any) {}

// write creates and watches both records of Mesos's masters: JSON for newer clients, protobuf for older ones.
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
