package node

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"google.golang.org/protobuf/encoding/protodelim"

	"muster/node/membership"
	"muster/node/network/paths"
	"muster/node/network/sitehealth"
	"muster/node/volumes/wire"
	"muster/offers/protocol"
	"muster/p2p/host"
	"muster/p2p/identity"
	"muster/p2p/topic"
)

// protocolProbe sends a request on a stream. It returns what it received, and whether the request was served.
type protocolProbe func(s host.Stream) (received string, served bool)

const (
	noMember   = ""
	onlyVoters = "voter"
	allMembers = "worker gateway voter"
)

// protocolMatrix lists the node roles that the leader serves on each mesh protocol, given only their own keys.
var protocolMatrix = map[string]struct {
	allowed string
	probe   protocolProbe
}{
	"raft/1":           {onlyVoters, probeRaft},
	"volume/1":         {onlyVoters, probeVolumes},
	"tell/1":           {onlyVoters, probeHTTP(membership.RegistryPath)},
	"services/1":       {onlyVoters, probeHTTP("/v2/apps")},
	"agent-api/1":      {onlyVoters, probeHTTP("/state")},
	"master-api/1":     {noMember, probeHTTP("/state")},
	"relay/1":          {noMember, probeFrame(`{"name":"accomplice"}`, "certificate")},
	"agent/1":          {"worker", probeLink(false)},
	"gateway/1":        {allMembers, probeLink(false)},
	"view/1":           {allMembers, probeLink(true)},
	"network/1":        {allMembers, probeFrame(`{"ingress":true}`, "")},
	"network-lookup/1": {allMembers, probeFrame(`{}`, "")},
	"blob/1":           {onlyVoters, probeFrame(`{"claim":{}}`, "")},
	"job-results/1":    {allMembers, probeBytes([]byte(`{"task":"unknown"}` + "\n"))}, // responds with an error
	"witness/1":        {onlyVoters, probeFrame(`{}`, "term")},
	"renew/1":          {allMembers, probeFrame("", "certificate")},
	"directory/2":      {allMembers, probeBytes(make([]byte, 4))},
	"feed/1":           {allMembers, probeFrame(`{"all":true}`, "")},
	"lookup/1":         {allMembers, probeFrame("unknown", "")},
	"removed/1":        {allMembers, probeFrame("", "")},
	"removed/2":        {allMembers, probeFrame(`{}`, "")},
	"observe/1":        {allMembers, probeFrame("", "")},
	"shutdown/1":       {allMembers, probeBytes(nil)},
	"reach/1":          {allMembers, probeBytes(nil)},
	"session/1":        {allMembers, probeOpen},
	"site/1":           {"worker", probeTopic},
	"tunnel/1":         {allMembers, probeOpen},
	"askrelay/1":       {allMembers, probeOpen},
	"reserve/1":        {allMembers, probeOpen},
	"punch/1":          {allMembers, probeOpen},
}

// transportProtocols precede membership or belong to libp2p. Package p2p tests them with peers that are not members.
var transportProtocols = []string{
	host.HelloProtocol, "admit/1", "/ipfs/id/1.0.0", "/ipfs/id/push/1.0.0",
	"/libp2p/circuit/relay/0.2.0/hop", "/libp2p/circuit/relay/0.2.0/stop",
}

// TestProtocolMatrix calls every protocol that the leader serves with the keys of every kind of node.
func TestProtocolMatrix(t *testing.T) {
	c := startMatrixCluster(t)
	// The simulated machine has no cluster network, which would register the tunnel's protocol.
	paths.New(paths.Config{Dir: t.TempDir(), Mesh: c.mesh, Local: c.network.Local, Log: slog.New(slog.DiscardHandler)})
	// A node serves its site's topic only while it is offline. Here, only the worker is at its site.
	site, err := c.mesh.JoinTopic(t.Context(), topic.Config{
		Protocol: sitehealth.Protocol, Members: map[identity.PeerID][]string{c.thief["worker"].ID(): nil},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer site.Leave()
	for _, name := range c.mesh.Protocols() {
		if _, listed := protocolMatrix[name]; !listed && !slices.Contains(transportProtocols, name) {
			t.Errorf("protocolMatrix has no expected result for %q", name)
		}
	}
	removed := c.joinAttacker("any")
	c.asAdmin("DELETE " + membership.MembersPath + "/" + string(removed.ID()) + "?force=1")
	eventually(t, "the removal to take effect", func() bool { return c.mesh.CertificateOf(removed.ID()) == nil })
	c.thief["removed"] = removed
	for name, want := range protocolMatrix {
		for kind, peer := range c.thief {
			received, served := "", false
			s, err := peer.Dial(t.Context(), c.mesh.ID(), name)
			if err == nil {
				if err = s.SetDeadline(time.Now().Add(30 * time.Second)); err == nil {
					received, served = want.probe(s)
				}
				_ = s.Reset() // the leader may have closed the stream
			}
			if served != strings.Contains(want.allowed, kind) {
				t.Errorf("%s as %s: served = %v: %.200q, error %v", name, kind, served, received, err)
			}
			if kind != "voter" {
				c.checkNoLeak(name+" as "+kind, received)
			} else if name == "view/1" && !strings.Contains(received, confidential) {
				t.Error("a voter's view lacks the confidential data, so the test would not notice a leak")
			}
		}
	}
}

// probeOpen is for protocols that return no data.
func probeOpen(host.Stream) (string, bool) { return "", true }

// probeTopic relies on the router, which closes a stream at its end instead of resetting it.
func probeTopic(s host.Stream) (string, bool) {
	_ = s.CloseWrite() // the read reports a failure
	_, err := io.ReadAll(s)
	return "", err == nil
}

func probeBytes(request []byte) protocolProbe {
	return func(s host.Stream) (string, bool) {
		if _, err := s.Write(request); err != nil && request != nil {
			return err.Error(), false
		}
		response := make([]byte, 64<<10)
		n, err := io.ReadAtLeast(s, response, 1)
		return string(response[:n]), err == nil
	}
}

// probeFrame sends a frame unless request is "". The response must have the given JSON field, if one is named.
func probeFrame(request, field string) protocolProbe {
	return func(s host.Stream) (string, bool) {
		if request != "" {
			if err := host.WriteRaw(s, len(request), []byte(request)); err != nil {
				return err.Error(), false
			}
		}
		response, err := host.ReadRaw(s, 1<<20)
		var fields map[string]any
		return string(response), err == nil && (field == "" || json.Unmarshal(response, &fields) == nil && fields[field] != nil)
	}
}

func probeHTTP(path string) protocolProbe {
	return func(s host.Stream) (string, bool) {
		r, err := http.NewRequest(http.MethodGet, "http://127.0.0.1"+path, nil)
		if err == nil {
			r.Header, r.Close = claimRoot(""), true
			err = r.Write(s)
		}
		if err != nil {
			return err.Error(), false
		}
		response, _ := io.ReadAll(s) // the status line decides
		return string(response), bytes.HasPrefix(response, []byte("HTTP/1.1 200"))
	}
}

func probeLink(readView bool) protocolProbe {
	return func(s host.Stream) (received string, served bool) {
		in, hello := bufio.NewReader(s), &protocol.Hello{Term: new(uint64(1))}
		_, err := protodelim.MarshalTo(s, hello)
		if err == nil {
			err = protodelim.UnmarshalFrom(in, hello)
		}
		if err != nil || hello.Refused != nil {
			return hello.GetRefused(), false
		}
		for e := new(protocol.ViewEvent); readView && err == nil && e.GetSynced() == nil; received += e.String() {
			err = protodelim.UnmarshalFrom(in, e)
		}
		return received, err == nil
	}
}

func probeVolumes(s host.Stream) (string, bool) {
	err := wire.NewWriter(s).Send(wire.Request{Operation: wire.Check, Term: 2})
	if err == nil {
		_, err = wire.NewReader(s).Await(func(wire.Progress) {}, io.Discard)
	}
	return fmt.Sprint(err), strings.Contains(fmt.Sprint(err), "names no volume") // the check after the sender's
}

// probeRaft sends a pre-vote, which changes no state.
func probeRaft(s host.Stream) (string, bool) {
	request, id := bytes.NewBuffer([]byte{4}), []byte(s.LocalAddr().String())
	codec.NewEncoder(request, &codec.MsgpackHandle{}).MustEncode(map[string]any{"ProtocolVersion": 3, "ID": id, "Addr": id})
	return probeBytes(request.Bytes())(s)
}
