package runc

import (
	"fmt"

	"muster/isolate"
	"muster/offers/mesos"
)

// grant holds the capabilities of one container.
type grant struct {
	bounding  capabilities
	effective capabilities // those of root; a subset of bounding
	anyUser   capabilities // the subset of effective that other users get too

	// requested is the subset of effective for which the default seccomp profile allows more system calls. Those that a
	// container gets only from the setting effective_capabilities do not count, because a group's tasks get them too.
	// Neither does a bounding set, which an executor may set although it may not give its containers capabilities.
	requested capabilities
}

// restrict removes the capabilities that are not in allowed.
func (g grant) restrict(allowed capabilities) grant {
	return grant{g.bounding & allowed, g.effective & allowed, g.anyUser & allowed, g.requested & allowed}
}

// grantFor returns a container's capabilities. It is an error to request one that the node does not allow or that this
// process does not hold. Default capabilities, and those of a privileged container, are limited without an error.
func (r *rights) grantFor(spec *isolate.Spec, withheld capabilities) (grant, error) {
	linux := spec.Container.GetLinuxInfo()
	add, drop, err := resolveChanges(spec.Capabilities)
	if err != nil {
		return grant{}, err
	}

	if spec.Privileged {
		set, err := parseCapabilities("effective_capabilities", linux.GetEffectiveCapabilities())
		if err != nil {
			return grant{}, invalid("%w", err)
		}
		set = (set&^drop | add) & r.held
		return grant{bounding: set, effective: set, requested: set}, nil
	}

	g, err := r.grantForLinuxInfo(linux, withheld)
	if err != nil || spec.Capabilities.IsZero() {
		return g.restrict(r.held), err
	}
	if err := r.checkGrantable(add, withheld); err != nil {
		return grant{}, fmt.Errorf("%w: docker.parameters: cap-add: %w", isolate.ErrStart, err)
	}

	// The Docker parameters start from Docker's default set, even if the node's is larger.
	dockerDefault := defaultCapabilities
	if !isolate.NeedsNetworkNamespace(spec.Container) {
		dockerDefault &^= netRaw
	}
	g = g.restrict((dockerDefault | g.requested) &^ drop)
	g.bounding |= add
	g.effective |= add
	g.requested |= add
	if !spec.Capabilities.AddAll && !spec.DockerRestrictions { // other users get at most what is requested by name
		g.anyUser |= add
	}
	return g.restrict(r.held), nil
}

// resolveChanges returns the sets to drop and then to add. A capability that is given by name overrides ALL, and
// otherwise cap-add overrides cap-drop. Docker: oci/caps/utils.go, TweakCapabilities.
func resolveChanges(c isolate.CapabilityChanges) (add, drop capabilities, err error) {
	if add, err = parseCapabilities("cap-add", &mesos.CapabilityInfo{Capabilities: c.Add}); err != nil {
		return 0, 0, fmt.Errorf("%w: %w", isolate.ErrStart, err)
	}
	if drop, err = parseCapabilities("cap-drop", &mesos.CapabilityInfo{Capabilities: c.Drop}); err != nil {
		return 0, 0, fmt.Errorf("%w: %w", isolate.ErrStart, err)
	}
	switch {
	case c.AddAll:
		return allCapabilities &^ drop, drop, nil
	case c.DropAll:
		return add, allCapabilities, nil
	}
	return add, drop, nil
}

// grantForLinuxInfo applies Mesos's fields to the node's defaults. If the container requests only a bounding set, the
// default effective set is reduced to fit. Mesos: src/slave/containerizer/mesos/isolators/linux/capabilities.cpp.
func (r *rights) grantForLinuxInfo(linux *mesos.LinuxInfo, withheld capabilities) (grant, error) {
	field, wanted := "effective_capabilities", linux.GetEffectiveCapabilities()
	if old := linux.GetCapabilityInfo(); old != nil {
		if wanted != nil {
			return grant{}, invalid("capability_info and effective_capabilities cannot both be set")
		}
		field, wanted = "capability_info", old
	}

	g := grant{bounding: r.effective &^ withheld, effective: r.effective &^ withheld}
	if r.Privileges.Effective != nil { // as in Mesos, the node's setting applies to every user
		g.anyUser = g.effective
	}
	if wanted != nil {
		set, err := r.parseRequested(field, wanted, withheld)
		if err != nil {
			return grant{}, err
		}
		g = grant{set, set, set, set}
	}

	if limit := linux.GetBoundingCapabilities(); limit != nil {
		bounding, err := r.parseRequested("bounding_capabilities", limit, withheld)
		if err != nil {
			return grant{}, err
		}
		if beyond := g.requested &^ bounding; beyond != 0 {
			return grant{}, invalid("%s: %v are not among its bounding_capabilities", field, beyond)
		}
		g = g.restrict(bounding)
		g.bounding = bounding
	}
	return g, nil
}

// parseRequested parses a field of LinuxInfo, and checks that its set can be granted.
func (r *rights) parseRequested(field string, info *mesos.CapabilityInfo, withheld capabilities) (capabilities, error) {
	set, err := parseCapabilities(field, info)
	if err != nil {
		return 0, invalid("%w", err)
	}
	if err := r.checkGrantable(set, withheld); err != nil {
		return 0, invalid("%s: %w", field, err)
	}
	return set, nil
}

func (r *rights) checkGrantable(set, withheld capabilities) error {
	if beyond := set &^ r.bounding; beyond != 0 {
		return fmt.Errorf("%v are not allowed on this node; allowed capabilities: %v", beyond, r.bounding)
	}
	if beyond := set & withheld; beyond != 0 {
		return fmt.Errorf("%v are not allowed on this node with host networking", beyond)
	}
	if beyond := set &^ r.held; beyond != 0 {
		return fmt.Errorf("cannot grant %v, which this node's daemon does not have", beyond)
	}
	return nil
}
