package enforcer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/frameworks/kubernetes/networkpolicy"
	"muster/node/frameworks/kubernetes/object"
)

const (
	// attachTimeout is how long a new pod waits for its rules. The kubelet then reports the error and tries again.
	attachTimeout = 20 * time.Second
	// confirmTimeout limits one request for the policies of a new pod's namespace.
	confirmTimeout = 10 * time.Second
)

// sandbox is the network namespace of a pod. Its record stays until the address is reused.
type sandbox struct {
	id       string
	ref      object.Ref
	pod      *networkpolicy.Pod // the last known state, which outlasts a forced deletion; nil if never seen
	admitted bool               // the pod has been allowed to start
	detached bool
}

// endpoints records the current state of the sandboxes' pods, and returns the pods that have an address.
func (e *Enforcer) endpoints(pods []*networkpolicy.Pod) (endpoints []networkpolicy.Endpoint) {
	byUID := map[string]*networkpolicy.Pod{}
	for _, pod := range pods {
		byUID[pod.UID] = pod
	}
	for address, s := range e.sandboxes {
		if pod := byUID[s.ref.UID]; pod != nil {
			s.pod = pod
		}
		pod := s.pod
		if pod == nil {
			pod = &networkpolicy.Pod{Meta: object.Meta{Namespace: s.ref.Namespace}}
		}
		if !s.detached {
			endpoints = append(endpoints, networkpolicy.Endpoint{Address: address, Pod: pod})
		}
	}
	return endpoints
}

// attach returns once the kernel enforces all policies that existed in the pod's namespace when it was called.
func (e *Enforcer) attach(ctx context.Context, address netip.Addr, s *sandbox) error {
	ctx, cancel := context.WithTimeout(ctx, attachTimeout)
	defer cancel()
	restarted := false
	if err := e.do(ctx, func(context.Context) error {
		restarted = slices.ContainsFunc(slices.Collect(maps.Values(e.sandboxes)), func(old *sandbox) bool {
			return old.admitted && old.ref == s.ref
		})
		e.sandboxes[address] = s
		return nil
	}); err != nil {
		return err
	}
	var reason error
	retry := backoff.Backoff{Min: 10 * time.Millisecond, Max: time.Second}
	for {
		err := e.tryAdmit(ctx, address, s, restarted)
		if err == nil || errors.Is(err, errQuarantined) {
			return err
		} else if reason == nil || ctx.Err() == nil {
			reason = err
		}
		if !backoff.Sleep(ctx, retry.Next()) {
			return fmt.Errorf("apply the network policies of pod %s: %w", s.ref, reason)
		}
	}
}

// tryAdmit compares the watched policies with a consistent read, because a watch can lag by any amount. A pod that has
// run on this node before may restart without that read, so that it does not depend on the control plane.
func (e *Enforcer) tryAdmit(ctx context.Context, address netip.Addr, s *sandbox, restarted bool) error {
	var current struct{ Items []*networkpolicy.Policy }
	if !restarted {
		ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
		defer cancel()
		path := networkpolicy.APIPath + "/namespaces/" + s.ref.Namespace + "/networkpolicies"
		if err := e.cfg.API.Get(ctx, path, &current); err != nil {
			return err
		}
	}
	return e.do(ctx, func(ctx context.Context) error {
		policies := e.policies.Snapshot().Objects
		specs := specsIn(s.ref.Namespace, policies)
		if !restarted && !reflect.DeepEqual(specs, specsIn(s.ref.Namespace, current.Items)) {
			return errors.New("the node has not received the latest policies yet")
		}
		err := e.sync(ctx, policies)
		switch {
		case len(specs) == 0:
			err = nil // the pod needs no rules, and Run reports the failure
		case err != nil:
		case s.pod == nil:
			err = errors.New("the node has not received the pod's labels yet")
		}
		if err == nil {
			err = e.checkQuarantine(address, s)
		}
		if err == nil && e.installed != nil { // a policy of another namespace may have admitted the previous pod
			err = deleteFlows(address)
		}
		s.admitted = err == nil
		return err
	})
}

// specsIn returns the specifications of a namespace's policies, by name.
func specsIn(namespace string, policies []*networkpolicy.Policy) map[string]any {
	specs := map[string]any{}
	for _, p := range policies {
		if p.Namespace == namespace {
			specs[p.Name] = p.Spec
		}
	}
	return specs
}

// detach removes the rules of a sandbox whose containers have exited.
func (e *Enforcer) detach(ctx context.Context, id string) error {
	return e.do(ctx, func(context.Context) error {
		for address, s := range e.sandboxes {
			if s.id != id || s.detached {
				continue
			}
			if s.detached = true; s.admitted && e.released != nil {
				e.released[address] = &releasedAddress{pod: s.ref}
			}
		}
		return nil
	})
}
