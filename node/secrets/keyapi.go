package secrets

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	"muster/node/feature"
	"muster/node/secrets/catalog"
	"muster/p2p/directory"
	"muster/p2p/identity"
)

const (
	unwrapPath    = "/muster/v1/secrets-unwrap"
	maxWrappedKey = 1 << 10 // bytes
)

// keyRoutes returns the routes for the cluster key. A member can read what it forwards, so only voters forward them.
func (s *Store) keyRoutes() []feature.Route {
	return []feature.Route{
		{Pattern: "POST " + catalog.KeyPath + "/export", Handle: feature.JSON(s.serveExport)},
		{Pattern: "POST " + catalog.KeyPath + "/import", Handle: feature.JSONBody(s.serveImport)},
		{Pattern: "POST " + catalog.KeyPath + "/rotate", Handle: feature.JSONBody(s.serveRotate)},
		{
			Pattern: "POST " + unwrapPath, Handle: feature.JSON(s.serveUnwrap), At: feature.OnReceiver,
			Audience: feature.Members, Forwarders: feature.OnlyLeader, MaxBody: maxWrappedKey,
		},
	}
}

func (s *Store) serveExport(r *http.Request) (any, error) {
	text, err := s.ExportKey(r.Context())
	return catalog.Key{Key: text}, err
}

func (s *Store) serveImport(r *http.Request, k catalog.Key) (any, error) {
	if err := s.ImportKey(r.Context(), k.Key); err != nil {
		return nil, err
	}
	// This does not wait for the next attempt of encryptPlainRecords, because the user may save a snapshot now.
	if err := s.cfg.Terms.Current().EncryptExisting(r.Context()); err != nil {
		return nil, fmt.Errorf("the key is imported, but stored passwords are not encrypted yet: %w", err)
	}
	return struct{}{}, nil
}

func (s *Store) serveRotate(r *http.Request, request catalog.RotateRequest) (any, error) {
	return struct{}{}, s.RotateKey(r.Context(), request.Force)
}

func (s *Store) serveUnwrap(r *http.Request) (any, error) {
	wrapped, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	key, err := s.Unwrap(wrapped)
	if err == nil {
		s.cfg.Log.Info("gave the key for secrets to the leader, which lacked it", "peer", feature.SenderOf(r).Peer)
	}
	return key, err
}

// meshMembers implements members for a daemon.
type meshMembers struct {
	quorum Quorum
	client feature.Client
	nodes  *directory.Directory
}

func (m meshMembers) inQuorum() (peers []string) {
	status := m.quorum.Status()
	for _, member := range slices.Concat(status.Voters, status.Standbys) {
		peers = append(peers, member.ID)
	}
	return peers
}

func (meshMembers) publicKey(peer string) (ed25519.PublicKey, error) {
	return identity.PeerID(peer).PublicKey()
}

func (m meshMembers) unwrapAt(ctx context.Context, peer string, wrapped []byte) (key []byte, err error) {
	if to, _ := m.nodes.Node(identity.PeerID(peer)); !to.Alive {
		return nil, errors.New("the node is not connected")
	}
	response, err := m.client.Send(ctx, feature.Request{Method: http.MethodPost, Path: unwrapPath, Peer: peer}, wrapped)
	if err == nil {
		err = json.Unmarshal(response, &key)
	}
	return key, err
}
