package peers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"muster/node/api"
	"muster/node/gateway"
	"muster/p2p/directory"
	"muster/p2p/identity"
)

// What one node alone can tell, every node tells: a request that names another is
// carried there, as HTTP over a stream of the mesh. The node that a client asked has
// authenticated it. What is no report but an order is carried out as far as that node
// is trusted (leader/memberrights.go).
const TellProtocol = "tell/1"

const (
	AskPatience = 5 * time.Second // for a node to begin its answer
	askAtOnce   = 16              // nodes that are asked at a time for one client
	askEach     = 32              // connections to one node; what is asked beyond them waits
	TellAtOnce  = 128             // connections of other members
	maxTold     = 16 << 20        // bytes of one node's answer among those of all
)

// ErrNoLeader: nobody could be asked for what only the leader can do.
var ErrNoLeader = errors.New("no leader is known: is a majority of the voters running? `muster quorum` shows them")

// everyNode is what a request names that means all nodes.
const everyNode = "*"

// Report returns what this node tells of itself, to be encoded as JSON. Its errors are
// about the query, or ErrNoLeader.
type Report func(query url.Values) (any, error)

func (own Report) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	v, err := own(r.URL.Query())
	switch {
	case errors.Is(err, gateway.ErrNoLeader):
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	case err != nil:
		http.Error(w, err.Error(), http.StatusBadRequest)
	default:
		WriteJSON(w, v)
	}
}

// Transport carries HTTP to members over streams of a protocol, by their peer IDs.
func (p *Peers) Transport(protocol string) *http.Transport {
	return &http.Transport{
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			peer, _, err := net.SplitHostPort(address)
			if err != nil {
				return nil, err
			}
			return p.mesh.Dial(ctx, identity.PeerID(peer), protocol)
		},
		MaxIdleConnsPerHost: 2, IdleConnTimeout: 30 * time.Second,
		DisableCompression: true, // it is passed on as it comes
	}
}

// Anywhere lets what here tells of this node be asked of any: ?node= names one, and *
// means all, if here is a report. Without it the node that was asked tells of itself.
func (p *Peers) Anywhere(here http.Handler) http.Handler {
	own, isReport := here.(Report)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := r.URL.Query().Get("node")
		if name == everyNode && isReport {
			p.gather(w, r, own)
			return
		}
		switch to, err := p.Find(r.Context(), name); {
		case err != nil:
			http.Error(w, err.Error(), http.StatusNotFound)
		case to.Peer == p.mesh.ID():
			here.ServeHTTP(w, r)
		default:
			response, err := p.Ask(r.Context(), r.Method, r.URL, to)
			if err != nil {
				http.Error(w, err.Error(), http.StatusServiceUnavailable)
				return
			}
			PassOn(w, response)
		}
	})
}

// Ask asks one member what was asked here. The error says which node it is about.
func (p *Peers) Ask(ctx context.Context, method string, what *url.URL, to directory.Node) (*http.Response, error) {
	if !to.Alive {
		return nil, silence(to)
	}
	request, err := http.NewRequestWithContext(ctx, method, what.String(), nil)
	if err != nil {
		return nil, err
	}
	return p.carry(request, to)
}

// Everyone is what all nodes answered, in the order of their names.
type Everyone[T any] struct {
	Nodes []T      `json:"nodes"`
	Away  []Absent `json:"away"`
}

// Absent is a node that did not answer.
type Absent struct {
	Node   string `json:"node"`
	Reason string `json:"reason"`
}

// gather asks every member and answers with an Everyone.
func (p *Peers) gather(w http.ResponseWriter, r *http.Request, own Report) {
	mine, err := own(r.URL.Query())
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeoutCause(r.Context(), 2*AskPatience, errLate)
	defer cancel()
	members := p.everyMember(ctx)
	answers, errs := make([]json.RawMessage, len(members)), make([]error, len(members))
	slots := make(chan struct{}, askAtOnce)
	var asked sync.WaitGroup
	for i, d := range members {
		if d.Peer == p.mesh.ID() {
			answers[i], errs[i] = json.Marshal(mine)
			continue
		}
		asked.Go(func() {
			slots <- struct{}{}
			answers[i], errs[i] = p.AskJSON(ctx, r.URL, d)
			<-slots
		})
	}
	asked.Wait()
	out := Everyone[json.RawMessage]{Nodes: []json.RawMessage{}, Away: []Absent{}}
	for i, d := range members {
		if errs[i] != nil {
			out.Away = append(out.Away, Absent{d.Name, errs[i].Error()})
			continue
		}
		out.Nodes = append(out.Nodes, answers[i])
	}
	WriteJSON(w, out)
}

// AskJSON asks one member and returns the JSON that it answers.
func (p *Peers) AskJSON(ctx context.Context, what *url.URL, to directory.Node) (json.RawMessage, error) {
	response, err := p.Ask(ctx, http.MethodGet, what, to)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxTold+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("node %s: %w", to.Name, err)
	case response.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("node %s: %s", to.Name, strings.TrimSpace(string(body)))
	case len(body) > maxTold:
		return nil, fmt.Errorf("node %s answers more than %d MB: ask for less, or it alone", to.Name, maxTold>>20)
	case !json.Valid(body):
		return nil, fmt.Errorf("node %s answers what is no JSON", to.Name)
	}
	return body, nil
}

// AskLeader carries an order to whoever leads.
func (p *Peers) AskLeader(r *http.Request) (*http.Response, error) {
	l, ok := p.mesh.Directory().Leadership()
	to, known := p.mesh.Directory().Node(l.Leader)
	if !ok || l.Leader == p.mesh.ID() || known && !to.Alive {
		return nil, ErrNoLeader
	}
	if !known {
		to = directory.Node{Peer: l.Leader, Record: directory.Record{Name: l.Leader.Short()}, Alive: true}
	}
	return p.carry(r, to)
}

// carry sends a request on to a member, body and all.
func (p *Peers) carry(r *http.Request, to directory.Node) (*http.Response, error) {
	query := r.URL.Query()
	query.Del("node")
	u := url.URL{Scheme: "http", Host: net.JoinHostPort(string(to.Peer), "0"), Path: r.URL.Path, RawQuery: query.Encode()}
	request, err := http.NewRequestWithContext(r.Context(), r.Method, u.String(), r.Body)
	if err != nil {
		return nil, err
	}
	if with := r.Header.Get("Authorization"); with != "" {
		request.Header.Set("Authorization", with)
	}
	request.ContentLength = r.ContentLength
	response, err := Exchange(p.asks, request, AskPatience)
	if err != nil {
		return nil, unanswered(to, err)
	}
	return response, nil
}

// PassOn answers with what a member answers, as it comes: events are waited for.
func PassOn(w http.ResponseWriter, response *http.Response) {
	defer response.Body.Close()
	maps.Copy(w.Header(), response.Header)
	w.WriteHeader(response.StatusCode)
	out, flush := api.Paced(w), http.NewResponseController(w).Flush
	buf := make([]byte, 32<<10)
	for {
		n, err := response.Body.Read(buf)
		if n > 0 {
			if _, err := out.Write(buf[:n]); err != nil {
				return // the client has gone
			}
			_ = flush() // as above
		}
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			panic(http.ErrAbortHandler) // so that the client does not take it for the whole
		}
	}
}

// WriteJSON answers with v.
func WriteJSON(w http.ResponseWriter, v any) {
	body, err := json.Marshal(v)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = api.Paced(w).Write(append(body, '\n')) // the client may have gone
}
