package tasks

import (
	"context"
	"fmt"
	"slices"

	"muster/cmd/muster/imageclient"
	"muster/node/client"
	"muster/offers/extension/nodearch"
	"muster/offers/mesos"
)

// checkImage finds out once which nodes can run the image, and returns an error if none can. It needs a leader.
func (r *run) checkImage() error {
	if r.o.image == "" || r.imageChecked {
		return nil
	}
	architectures, err := imageclient.PushedArchitectures(r.cmd, r.nodes, r.o.image)
	if err != nil {
		return fmt.Errorf("--image %s: %w: push an image for the nodes' architecture", r.o.image, err)
	}
	r.imageChecked = true
	r.architectures = architectures
	return nil
}

func (r *run) imageRunsOn(offer *mesos.Offer) bool {
	architecture := nodearch.Of(offer.GetAttributes())
	return len(r.architectures) == 0 || architecture == nodearch.Unknown || slices.Contains(r.architectures, architecture)
}

// expandImage replaces a short name in --image.
func (o *runOptions) expandImage(ctx context.Context, nodes *client.Client) error {
	if o.image == "" {
		return nil
	}
	names, err := imageclient.FetchNames(ctx, nodes)
	o.image = names.Expand(o.image)
	return err
}
