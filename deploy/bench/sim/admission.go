package sim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/consensus"
	"muster/consensus/elect"
	"muster/node/link"
	"muster/node/master"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/resource"
)

// Admission is a workload in which new agents register with a leader that has a real Raft quorum. The voters keep their
// logs on disk and communicate over local TCP. An agent counts as admitted when it gets its response, which requires a
// majority to have stored it.
type Admission struct {
	Agents      int
	Voters      int    // number of voters [3]
	Concurrency int    // concurrent registrations [4096]
	Dir         string // directory for the voters' logs
}

// Run returns the time needed to admit all agents.
func (w Admission) Run(ctx context.Context) (time.Duration, error) {
	if w.Voters == 0 {
		w.Voters = 3
	}
	if w.Concurrency == 0 {
		w.Concurrency = 4096
	}
	ctx, stop := context.WithCancel(ctx)
	q := &quorum{}
	defer q.running.Wait()
	defer stop()
	leader, err := q.start(ctx, w.Voters, w.Dir)
	if err != nil {
		return 0, err
	}
	return w.admit(ctx, leader)
}

func (w Admission) admit(ctx context.Context, leader *master.Master) (time.Duration, error) {
	res, err := resource.Parse("cpus:24;mem:65536;disk:100000;ports:[31000-32000]")
	if err != nil {
		return 0, err
	}
	port, slots := leader.AgentAcceptor(), make(chan error, w.Concurrency)
	for range w.Concurrency {
		slots <- nil
	}
	begin := time.Now()
	for i := range w.Agents {
		if err := slot(ctx, slots); err != nil {
			return 0, err
		}
		_, up, err := port.Open(fmt.Sprintf("peer-%d", i), &newcomer{slots: slots})
		if err != nil {
			return 0, err
		}
		if err := up.Receive(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Register{Register: &protocol.Register{
			Agent:       &mesos.AgentInfo{Hostname: new(fmt.Sprintf("host-%d.example.org", i)), Resources: res.Proto()},
			Incarnation: new("i"), HttpAddress: new("10.0.0.1:5051"),
		}}}); err != nil {
			return 0, err
		}
	}
	for range w.Concurrency {
		if err := slot(ctx, slots); err != nil {
			return 0, err
		}
	}
	return time.Since(begin), nil
}

// slot waits for one registration to complete and returns its error.
func slot(ctx context.Context, slots chan error) error {
	select {
	case err := <-slots:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// newcomer is a simulated new agent's end of its link to the leader.
type newcomer struct {
	once  sync.Once
	slots chan error
}

func (n *newcomer) Send(m *protocol.MasterToAgent) error {
	if m.GetRegistered() != nil {
		n.once.Do(func() { n.slots <- nil })
	}
	return nil
}

func (n *newcomer) Close(cause error) {
	n.once.Do(func() { n.slots <- fmt.Errorf("an agent was rejected: %w", cause) })
}

var _ link.Sender[*protocol.MasterToAgent] = (*newcomer)(nil)

// quorum is a set of in-process voters, each with its own master.
type quorum struct {
	addresses sync.Map
	running   sync.WaitGroup
	failed    error
	mu        sync.Mutex
}

// start starts n voters and returns the leader's master once all of them can vote.
func (q *quorum) start(ctx context.Context, n int, dir string) (*master.Master, error) {
	var nodes []elect.Node
	for i := range n {
		nodes = append(nodes, elect.Node{ID: fmt.Sprint("n", i), Alive: true, Eligible: true})
	}
	var first *consensus.Quorum
	var leader *master.Master
	for i, node := range nodes {
		tr, err := q.transport(node.ID)
		if err != nil {
			return nil, err
		}
		var m *master.Master
		v, err := consensus.New(consensus.Config{
			Node: node.ID, Dir: filepath.Join(dir, node.ID), Nodes: func() []elect.Node { return nodes },
			OnLead: func(ctx context.Context, term uint64, facts *registry.State) { m.Lead(ctx, term, facts) },
		}, tr)
		if err != nil {
			return nil, err
		}
		m = master.New(master.Config{Info: func(id string) *mesos.MasterInfo {
			return &mesos.MasterInfo{Id: &id, Ip: proto.Uint32(0), Port: proto.Uint32(5050)}
		}}, v, nil)
		if i == 0 {
			first, leader = v, m
			op := &registry.Op{Op: &registry.Op_InitCluster{InitCluster: &registry.InitCluster{ClusterId: new("c"), Name: new("c")}}}
			if err := v.Bootstrap(op); err != nil {
				return nil, err
			}
		}
		q.running.Go(func() {
			if err := v.Run(ctx); err != nil {
				q.mu.Lock()
				q.failed = errors.Join(q.failed, err)
				q.mu.Unlock()
			}
		})
	}
	for {
		st := first.Status()
		if replica, _ := leader.Leading(); st.Role == consensus.Leader && len(st.Voters) == n && replica != nil {
			return leader, nil
		}
		select {
		case <-first.Changed():
		case <-time.After(20 * time.Millisecond): // poll, because the master does not signal when it starts
		case <-ctx.Done():
			q.mu.Lock()
			defer q.mu.Unlock()
			return nil, errors.Join(context.Cause(ctx), q.failed)
		}
	}
}

// named is a connection together with the name of the node that dialed it.
type named struct {
	net.Conn
	by string
}

func (c named) RemoteAddr() net.Addr { return &net.UnixAddr{Name: c.by} }

// introduced is a listener whose connections start with the dialing node's length-prefixed name.
type introduced struct{ net.Listener }

func (l introduced) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	name := make([]byte, 1)
	if _, err = io.ReadFull(c, name); err == nil {
		name = make([]byte, name[0])
		_, err = io.ReadFull(c, name)
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return named{c, string(name)}, nil
}

// transport returns a transport over loopback TCP.
func (q *quorum) transport(node string) (consensus.Transport, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return consensus.Transport{}, err
	}
	q.addresses.Store(node, l.Addr().String())
	return consensus.Transport{Listener: introduced{l}, Dial: func(ctx context.Context, peer string) (net.Conn, error) {
		addr, ok := q.addresses.Load(peer)
		if !ok {
			return nil, os.ErrNotExist
		}
		c, err := (&net.Dialer{}).DialContext(ctx, "tcp", addr.(string))
		if err != nil {
			return nil, err
		}
		if _, err := c.Write(append([]byte{byte(len(node))}, node...)); err != nil {
			return nil, errors.Join(err, c.Close())
		}
		return c, nil
	}}, nil
}
