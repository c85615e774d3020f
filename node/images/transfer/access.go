package transfer

import (
	"context"
	"errors"
	"slices"

	"muster/isolate/image/blob"
)

// Access is a node's request for a blob, or for the manifest that a name resolves to.
type Access struct {
	Peer string   `json:"peer"`
	Blob blob.Ref `json:"blob,omitzero"`
	Name string   `json:"name,omitempty"`
}

// authorize returns an error unless a peer may send a request. It checks every field, whichever one is served.
func (t *Transfers) authorize(ctx context.Context, peer string, r request) (err error) {
	if !t.cfg.Secured() || t.cfg.Network.Trusted(peer) {
		return nil
	}
	if r.Claim != nil {
		// Later nodes would download from this one, which could delay them.
		if _, site := t.cfg.Network.Site(); !slices.Contains(site, peer) {
			return errors.New("the node is at another site")
		}
	}
	if r.Read != nil {
		err = t.cfg.Authorize(ctx, Access{Peer: peer, Blob: r.Read.Blob})
	}
	if r.Verify != nil && err == nil {
		err = t.cfg.Authorize(ctx, Access{Peer: peer, Blob: *r.Verify})
	}
	if r.Lookup != nil && err == nil {
		err = t.cfg.Authorize(ctx, Access{Peer: peer, Name: r.Lookup.Name})
	}
	return err
}
