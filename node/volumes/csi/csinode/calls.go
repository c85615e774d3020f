package csinode

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"muster/isolate"
	"muster/isolate/volume/csi/protocol"
	"muster/node/feature"
	"muster/node/volumes/csi"
	"muster/offers/registry"
)

const (
	callPath    = csi.Path + "/calls/"
	maxCallBody = 1 << 20
)

type call[T any] struct {
	Agent    string `json:"agent"` // the caller's agent ID
	Argument T      `json:"argument"`
}

type reply[T any] struct {
	Result T               `json:"result"`
	Error  *protocol.Error `json:"error,omitempty"`
}

// leaderClient implements csi.Cluster.
type leaderClient struct{ f *Feature }

func (c leaderClient) Claim(ctx context.Context, r protocol.ClaimRequest) (protocol.Grant, error) {
	return callLeader[protocol.Grant](ctx, c.f, "claim", r)
}

func (c leaderClient) Release(ctx context.Context, container isolate.ID) error {
	_, err := callLeader[any](ctx, c.f, "release", container)
	return err
}

func (c leaderClient) Report(ctx context.Context, plugins []protocol.PluginStatus) error {
	_, err := callLeader[any](ctx, c.f, "report", plugins)
	return err
}

func (c leaderClient) Session() string {
	l, _ := c.f.cfg.Mesh.Directory().Leadership()
	return fmt.Sprint(l.Leader, l.Term, c.f.cfg.AgentID())
}

func callLeader[T any](ctx context.Context, f *Feature, name string, argument any) (out T, err error) {
	l, ok := f.cfg.Mesh.Directory().Leadership()
	if !ok || l.Leader != f.cfg.Mesh.ID() && f.cfg.Peers.Unresponsive(l.Leader) {
		return out, feature.ErrNoLeader
	}
	return callPeer[T](ctx, f, string(l.Leader), name, argument)
}

func callPeer[T any](ctx context.Context, f *Feature, peer, name string, argument any) (out T, err error) {
	request := feature.Request{Method: http.MethodPost, Path: callPath + name, Peer: peer}
	response, err := feature.Call[reply[T]](ctx, f.cfg.Client, request, call[any]{f.cfg.AgentID(), argument})
	if response.Error != nil {
		return out, response.Error
	}
	return response.Result, err
}

func (f *Feature) callRoutes() []feature.Route {
	return []feature.Route{
		catalogRoute(f, "claim", claim), catalogRoute(f, "release", release), catalogRoute(f, "report", report),
		stepRoute(f, "holds", func(_ context.Context, id isolate.ID) (any, error) {
			return f.cfg.Step.HoldsVolumes(id), nil
		}),
		stepRoute(f, "controller", func(ctx context.Context, c protocol.ControllerCall) (any, error) {
			return f.cfg.Step.CallController(ctx, c)
		}),
	}
}

func claim(ctx context.Context, t *term, from caller, r protocol.ClaimRequest) (any, error) {
	r, err := from.verifyClaim(r)
	if err != nil {
		return nil, err
	}
	owner, err := t.nodeIDs.bind(ctx, from, r.Plugin, r.NodeID)
	if err != nil {
		return nil, err
	}
	if owner != "" {
		r.NodeID = "" // the claim fails if the volume must be attached
	}
	grant, err := t.catalog.Claim(ctx, from.Node, r)
	if err != nil && owner != "" {
		err = fmt.Errorf("%w (its node ID is ignored until you remove the node %s, which has the same)", err, owner)
	}
	return grant, err
}

func release(ctx context.Context, t *term, from caller, container string) (any, error) {
	return nil, t.catalog.Release(ctx, from.Peer, container)
}

func report(ctx context.Context, t *term, from caller, plugins []protocol.PluginStatus) (any, error) {
	plugins, err := from.verifyPlugins(plugins)
	if err != nil {
		return nil, err
	}
	t.catalog.Report(from.Node, plugins)
	bound := map[string]bool{}
	for _, p := range plugins {
		if p.NodeID != "" && !bound[p.Name] && err == nil {
			bound[p.Name] = true
			_, err = t.nodeIDs.bind(ctx, from, p.Name, p.NodeID) // a conflict matters only for a claim
		}
	}
	return nil, err
}

// catalogRoute declares a call from a member to the leader.
func catalogRoute[T any](
	f *Feature, name string, serve func(context.Context, *term, caller, T) (any, error),
) feature.Route {
	return callRoute(name, func(ctx context.Context, from string, c call[T]) (any, error) {
		t := f.term.Load()
		if t == nil {
			return nil, feature.ErrNotLeading
		}
		var member *registry.AdmitMember
		if t.Read(func(s *registry.State) { member = s.Member(from) }); member == nil {
			return nil, protocol.Errorf(0, "the leader rejects this node: it is not a member of the cluster")
		}
		work := f.cfg.Placements.Placement(ctx, from)
		if work.Confined {
			c.Agent = work.Agent
		}
		return serve(ctx, t, caller{csi.Node{Peer: from, Name: member.GetName(), Agent: c.Agent}, work}, c.Argument)
	})
}

// stepRoute declares a call from the leader to a member.
func stepRoute[T any](f *Feature, name string, serve func(context.Context, T) (any, error)) feature.Route {
	return callRoute(name, func(ctx context.Context, from string, c call[T]) (any, error) {
		if l, _ := f.cfg.Mesh.Directory().Leadership(); string(l.Leader) != from {
			return nil, errors.New("the node follows another leader")
		}
		if f.cfg.Step == nil {
			return nil, protocol.Errorf(0, "the node does not support CSI volumes")
		}
		return serve(ctx, c.Argument)
	})
}

// callRoute declares a call that reports every error in its reply. The reply has the code by which the caller
// tells whether to retry, so that an election does not fail a launch.
func callRoute[T any](name string, serve func(ctx context.Context, from string, c call[T]) (any, error)) feature.Route {
	return feature.Route{
		Pattern: "POST " + callPath + name, At: feature.OnNamedNode, Audience: feature.Members,
		Forwarders: feature.AnyMember, AllowConfined: true, MaxBody: maxCallBody, Timeout: csi.OperationTimeout,
		Handle: feature.JSON(func(r *http.Request) (any, error) {
			var c call[T]
			if err := json.NewDecoder(r.Body).Decode(&c); err != nil {
				return reply[any]{Error: protocol.AsError(protocol.Errorf(0, "body: %v", err))}, nil
			}
			result, err := serve(r.Context(), feature.SenderOf(r).Peer, c)
			if err != nil {
				return reply[any]{Error: protocol.AsError(err)}, nil
			}
			return reply[any]{Result: result}, nil
		}),
	}
}
