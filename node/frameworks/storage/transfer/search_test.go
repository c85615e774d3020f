package transfer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/placement/placementtest"
	"muster/node/frameworks/services"
	"muster/node/frameworks/storage/protection"
	"muster/node/volumes/backups"
	"muster/node/volumes/wire"
	"muster/offers/extension/pool"
	"muster/offers/mesos"
)

func schedulerWithNewService(onLoss string) *services.Scheduler {
	a := must(must(definition.Parse([]byte(`{"id":"/db","cmd":"serve",
		"backup":{"schedule":"* * * * *","to":"/backups","onLoss":"` + onLoss + `"},
		"container":{"volumes":[{"containerPath":"data","persistent":{"size":8}}]}}`))).New())
	stored := map[string][]byte{"service/db": must(json.Marshal(map[string]any{"app": a, "same": true}))}
	return must(services.New([32]byte{}, stored, placementtest.EmptyPolicy()))
}

func TestServiceWaitsUntilItsStoreHasBeenRead(t *testing.T) {
	missing := wire.Event{Error: &wire.Error{Message: "no such directory", Permanent: true}}
	for name, test := range map[string]struct {
		responses map[string]wire.Event // by agent, where "" is the leader; the others are unreachable
		waits     bool
	}{
		"unreachable":          {nil, true},
		"missing everywhere":   {map[string]wire.Event{"": missing, "a": missing}, true},
		"one node unreachable": {map[string]wire.Event{"": {Result: &wire.Result{}}}, true},
		"empty on one node":    {map[string]wire.Event{"": missing, "a": {Result: &wire.Result{}}}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, w := schedulerWithNewService(""), workerWithResponses(test.responses)
			w.live.Do = func(_ context.Context, f func(*services.Scheduler, time.Time) error) error { return f(s, time.Now()) }
			began := time.Now()
			s.Tick(began)
			for len(s.Storage().BackupSearches()) > 0 && time.Since(began) < 5*time.Minute {
				search := s.Storage().BackupSearches()[0]
				search.Nodes = []placement.Node{{Agent: "a"}}
				w.runSearch(t.Context(), search)
			}
			if waits := len(s.Storage().BackupSearches()) > 0; waits != test.waits {
				t.Errorf("%s: the service waits: %v, want %v", name, waits, test.waits)
			}
		})
	}
}

// workerWithResponses returns a worker to which each agent sends an error or an empty listing.
func workerWithResponses(responses map[string]wire.Event) *liveWorker {
	w := workerWithListing(nil)
	w.live.Dial = func(_ context.Context, peer string) (net.Conn, error) {
		response, reachable := responses[peer]
		if !reachable {
			return nil, errors.New("unreachable")
		}
		client, server := net.Pipe()
		go func() { _, _ = io.Copy(io.Discard, server) }()
		go func() { // the search reports a failed write
			out := wire.NewWriter(server)
			_, _ = out.Write([]byte("[]"))
			_ = out.Send(response)
		}()
		return client, nil
	}
	return w
}

// workerWithListing returns a worker to which the agent "shop" sends a listing. Other agents send invalid ones.
func workerWithListing(listing []byte) *liveWorker {
	return newLiveWorker(LiveConfig{
		Log:  slog.New(slog.DiscardHandler),
		Peer: func(agent string) string { return agent }, Term: func() uint64 { return 1 },
		Dial: func(_ context.Context, peer string) (net.Conn, error) {
			client, server := net.Pipe()
			go func() { _, _ = io.Copy(io.Discard, server) }()
			go func() { // the search reports a failed write
				out := wire.NewWriter(server)
				_, _ = out.Write(map[string][]byte{"": []byte("[]"), "shop": listing}[peer])
				_ = out.Send(wire.Event{Result: &wire.Result{}})
			}()
			return client, nil
		},
	})
}

func TestSearchValidatesAndClassifiesAWorkersBackups(t *testing.T) {
	listing := must(json.Marshal([]backups.Backup{
		{Service: "/db", Node: "shop-1"}, {Service: "/db", Node: "shop-2"}, {Service: "/db", Index: -1}, {Service: "/other"},
		{Service: "/db", Lineage: "/../other"}, {Service: "/db", Node: strings.Repeat("x", maxNameLength)},
	}))
	w := workerWithListing(listing)
	shop := placement.NodeOf(&mesos.AgentInfo{
		Id: &mesos.AgentID{Value: new("shop")}, Hostname: new("shop_1"), Attributes: []*mesos.Attribute{{
			Name: new(pool.ConfinedAttribute), Type: mesos.Value_TEXT.Enum(), Text: &mesos.Value_Text{Value: new("true")},
		}},
	})
	for global, want := range map[bool]int{false: 2, true: 1} {
		found, untrusted, err := w.searchBackups(t.Context(), protection.BackupSearch{
			Service: "/db", Backup: definition.Backup{To: "/backups"}, Global: global, Nodes: []placement.Node{*shop},
		})
		if err != nil || len(found) != want || len(untrusted) != 2-want {
			t.Errorf("global: %v: got %v, %v, %v; want %d of 2 to be trusted", global, found, untrusted, err, want)
		}
	}

	s := schedulerWithNewService("restore")
	w.live.Do = func(_ context.Context, f func(*services.Scheduler, time.Time) error) error { return f(s, time.Now()) }
	s.Tick(time.Now())
	search := s.Storage().BackupSearches()[0]
	search.Nodes, search.Excluded["shop"] = []placement.Node{*shop}, true
	w.runSearch(t.Context(), search)
	if got := s.Storage().Backups(); len(got) != 1 || !strings.Contains(got[0].Error, "only a worker") {
		t.Errorf("got %+v, want an instance that waits for a user", got)
	}
}

func TestListingWithTooManyEntriesIsRejected(t *testing.T) {
	if _, err := decodeListing("/db", []byte("["+strings.Repeat("{},", int(maxListingElements)/2)+"{}]")); err == nil {
		t.Error("the listing was decoded")
	}
}

func TestSearchWithTooManyHostsNeverFinishes(t *testing.T) {
	var invented []backups.Backup
	for n := range 1001 {
		invented = append(invented, backups.Backup{Service: "/db", Node: fmt.Sprint("x", n)})
	}
	synctest.Test(t, func(t *testing.T) {
		s, w := schedulerWithNewService(""), workerWithListing(must(json.Marshal(invented)))
		w.live.Do = func(_ context.Context, f func(*services.Scheduler, time.Time) error) error { return f(s, time.Now()) }
		s.App("/db").Replication = "global"
		s.Tick(time.Now())
		search := s.Storage().BackupSearches()[0]
		search.Nodes = []placement.Node{{Agent: "shop", Host: "shop"}}
		if w.runSearch(t.Context(), search); len(s.Storage().BackupSearches()) != 1 {
			t.Error("the search has finished")
		}
		if _, _, err := w.searchBackups(t.Context(), search); !strings.Contains(fmt.Sprint(err), "shop lists the most") {
			t.Errorf("got %v, want an error that names the node", err)
		}
	})
}
