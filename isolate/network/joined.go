package network

import (
	"fmt"

	"muster/isolate"
	"muster/isolate/network/netns"
	"muster/offers/mesos"
)

// joinContainer puts a container in the network of spec.NetworkOf. The container reports no address, because the
// owner's address can pass to another container while this one is still running.
func (s *Step) joinContainer(spec *isolate.Spec) error {
	owner := s.dirOf(spec.NetworkOf)
	r, err := owner.read()
	if err != nil {
		return err
	}
	if r == nil || !r.Done || !netns.Mounted(owner.namespace()) {
		return fmt.Errorf("container %s has no network to share", spec.NetworkOf)
	}
	if err := s.dirOf(spec.ID).write(&record{Boot: s.boot, Shares: spec.NetworkOf, Done: true}); err != nil {
		return err
	}
	if err := s.applyToSpec(spec, r, owner); err != nil {
		return err
	}
	spec.Network.Infos = []*mesos.NetworkInfo{{Name: new(isolate.JoinedNetworkPrefix + string(spec.NetworkOf))}}
	return nil
}
