package enforcer

import (
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/frameworks/kubernetes/kubeapi"
	"muster/node/frameworks/kubernetes/kubeapi/kubeapitest"
	"muster/node/frameworks/kubernetes/networkpolicy"
	"muster/node/frameworks/kubernetes/networkpolicy/publisher"
	"muster/node/frameworks/kubernetes/object"
)

func TestAddressIsReusedOnlyAfterOtherNodesHaveDroppedIt(t *testing.T) {
	for _, nodeRestarted := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			api := kubeapitest.New()
			e := newEnforcer("node1", api)
			e.writeTable = func(*networkpolicy.Ruleset) error { return errors.New("no table in this test") }
			expect := func(after time.Duration, pod string, want error) {
				t.Helper()
				time.Sleep(after) // virtual time
				s := &sandbox{id: pod, ref: object.Ref{Namespace: "y", UID: pod}}
				err := e.attach(t.Context(), netip.MustParseAddr(addresses["web"]), s)
				if err = errors.Join(err, e.detach(t.Context(), pod)); !errors.Is(err, want) {
					t.Errorf("%s after %v: got %v, want %v", pod, after, err, want)
				}
			}
			api.Put("nodes", `{"metadata": {"name": "node1"}}`)
			api.Put("namespaces", `{"metadata": {"name": "y"}}`)
			api.Put("namespaces", `{"metadata": {"name": "kube-system"}}`)
			api.Put("networkpolicies", policyJSON("p", "far", "Ingress", ""))
			go publisher.New(kubeapi.Client{Transport: api}).Run(t.Context())
			if nodeRestarted {
				api.Put("pods", podJSON("y", "web", "web"))
				time.Sleep(time.Second)
			}
			go e.Run(t.Context(), make(idleListener))
			if !nodeRestarted {
				expect(0, "web", nil)
				api.Put("pods", podJSON("y", "web", "web"))
				expect(time.Second, "web", nil)
			}
			expect(0, "successor", errQuarantined)
			expect(2*quarantinePeriod, "successor", errQuarantined)
			api.Delete("pods", "web")
			expect(quarantinePeriod/2, "successor", errQuarantined)
			expect(quarantinePeriod, "successor", nil)
		})
	}
}

func TestPodWaitsUntilTheQuarantinedAddressesAreKnown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := kubeapitest.New()
		e := newEnforcer("node1", api)
		e.writeTable = func(*networkpolicy.Ruleset) error { return errors.New("no table in this test") }
		api.Put("nodes", `{"metadata": {"name": "node1"}}`)
		api.Put("networkpolicies", policyJSON("p", "far", "Ingress", ""))
		api.SetMode("configmaps", kubeapitest.Down)
		go e.Run(t.Context(), make(idleListener))
		for _, mode := range []kubeapitest.Mode{kubeapitest.Down, kubeapitest.Healthy} {
			api.SetMode("configmaps", mode)
			time.Sleep(time.Minute) // virtual time
			s := &sandbox{id: "web", ref: object.Ref{Namespace: "y", UID: "web"}}
			if err := e.attach(t.Context(), netip.MustParseAddr(addresses["web"]), s); (err == nil) != (mode == kubeapitest.Healthy) {
				t.Errorf("mode %d: got %v", mode, err)
			}
		}
	})
}

func TestPodWaitsIfTheFirstPoliciesArriveDuringItsAdmission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := kubeapitest.New()
		api.Put("networkpolicies", policyJSON("p", "far", "Ingress", ""))
		e := newEnforcer("node1", api)
		e.policies = kubeapi.StartCache[networkpolicy.Policy](t.Context(), e.cfg.API, networkpolicy.PoliciesPath, e.changed)
		defer e.policies.Stop()
		synctest.Wait()
		if err := e.checkQuarantine(netip.MustParseAddr(addresses["web"]), &sandbox{id: "successor"}); err == nil {
			t.Error("the pod was admitted before the node had read the quarantined addresses")
		}
	})
}
