package csi

import (
	"context"
	"maps"
	"slices"
	"time"

	"muster/isolate/volume/csi/protocol"
	"muster/isolate/volume/csi/rpc"
)

// Release gives up the claims of a container that has unmounted its volumes. If a volume cannot be detached now, Run
// retries that later.
func (c *Catalog) Release(ctx context.Context, peer, container string) error {
	own := func(claim Claim) bool { return claim.belongsTo(peer, container) }
	for _, v := range c.claimed() {
		if !slices.ContainsFunc(v.Claims, own) {
			continue
		}
		v, unlock, err := c.lock(ctx, v.Plugin, v.ID)
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(v.Claims, own); i >= 0 {
			v.Claims[i].Releasing = true
			if err = c.save(ctx, v); err == nil {
				c.logRelease(v, c.detach(ctx, &v))
			}
		}
		if unlock(); err != nil {
			return err
		}
	}
	return nil
}

// claimed returns the volumes that have claims.
func (c *Catalog) claimed() (all []Volume) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for v := range maps.Values(c.volumes) {
		if len(v.Claims) > 0 {
			all = append(all, v)
		}
	}
	return all
}

// failureDelay spaces out the attempts to detach a volume, each of which writes to the replicated state.
const failureDelay = 10 * time.Second

func (c *Catalog) reconcile(ctx context.Context, v Volume, askAll bool) {
	v, unlock, err := c.lock(ctx, v.Plugin, v.ID)
	if err == nil {
		err = c.releaseAbandoned(ctx, &v, askAll)
		unlock()
	}
	if c.logRelease(v, err); err != nil {
		select {
		case <-ctx.Done():
		case <-time.After(failureDelay):
		}
	}
}

func (c *Catalog) logRelease(v Volume, err error) {
	if err != nil {
		c.log.Warn("failed to detach a CSI volume, will retry", "plugin", v.Plugin, "volume", v.DisplayName(), "err", err)
	}
}

// releaseAbandoned releases the claims on a locked volume that no container can be using. With askAll, it asks every
// holder, and not only those that were declared gone. That finds a claim whose request arrived after its release.
func (c *Catalog) releaseAbandoned(ctx context.Context, v *Volume, askAll bool) error {
	for i, held := range v.Claims {
		if !held.Releasing && c.isAbandoned(ctx, held, askAll) {
			c.log.Info("releasing an abandoned claim on a CSI volume", "volume", v.DisplayName(), "node", held.Name)
			v.Claims[i].Releasing = true
		}
	}
	if !slices.ContainsFunc(v.Claims, func(held Claim) bool { return held.Releasing }) {
		return nil
	}
	if err := c.save(ctx, *v); err != nil {
		return err
	}
	return c.detach(ctx, v)
}

// isAbandoned never trusts a timeout. A node that does not respond may still be writing, unless an operator has
// declared it gone. A gone node that does respond keeps its claims until it has stopped its tasks.
func (c *Catalog) isAbandoned(ctx context.Context, held Claim, ask bool) bool {
	gone := c.cluster.Gone(held.Node)
	if !c.cluster.Alive(held.Peer) {
		return gone
	}
	if !ask && !gone {
		return false
	}
	holds, err := c.cluster.HoldsVolumes(ctx, held.Peer, held.Container)
	return err == nil && !holds
}

// detach deletes the claims of a locked volume that are stored as Releasing. It first detaches the volume from each
// node on which no other claim needs it.
func (c *Catalog) detach(ctx context.Context, v *Volume) (err error) {
	for _, held := range slices.Clone(v.Claims) {
		if !held.Releasing {
			continue
		}
		rest := *v
		rest.Claims = slices.DeleteFunc(slices.Clone(v.Claims),
			func(o Claim) bool { return o.belongsTo(held.Peer, held.Container) })
		shared := slices.ContainsFunc(rest.Claims, func(o Claim) bool { return o.AttachedTo == held.AttachedTo })
		if held.AttachedTo != "" && !shared {
			if failed := c.unpublish(ctx, *v, held); failed != nil {
				err = protocol.Errorf(protocol.WaitForPlugin, "detach the volume from node %s: %v", held.Name, failed)
				continue
			}
		}
		if err := c.save(ctx, rest); err != nil {
			return err
		}
		*v = rest
	}
	return err
}

func (c *Catalog) unpublish(ctx context.Context, v Volume, held Claim) error {
	controller, err := c.controllerFor(v, held.Peer)
	if err != nil {
		c.noteProblem(v, err)
		return err
	}
	request := &rpc.ControllerUnpublishVolumeRequest{VolumeId: v.ID, NodeId: held.AttachedTo}
	err = c.call(ctx, controller, v, rpc.ControllerUnpublishVolume, request, &rpc.Empty{})
	// In the specification, NOT_FOUND means that the volume may still be attached. An unregistered volume that does
	// not exist is usually a mistyped ID, and no command could remove its claim.
	if isNotFound(err) && (c.cluster.Gone(held.Node) || v.Name == "" && c.isMissing(ctx, v, held.Peer)) {
		err = nil
	}
	c.noteProblem(v, err)
	return err
}

func isNotFound(err error) bool { return err != nil && protocol.AsError(err).Code == rpc.NotFound }

// isMissing reports whether a controller confirms that the storage system does not have a volume.
func (c *Catalog) isMissing(ctx context.Context, v Volume, peer string) bool {
	return isNotFound(c.validate(ctx, v, peer))
}
