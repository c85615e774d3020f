package spec

import (
	"maps"
	"testing"
)

func TestNamespacesAreValidated(t *testing.T) {
	for assignment, valid := range map[[2]string]bool{
		{"shop", "/shop"}: true, {"default", "/shop/eu"}: true,
		{"kube-system", "/shop"}: false, {"muster-network-policy", "/shop"}: false, {"a/b", "/shop"}: false,
		{"shop", "shop"}: false, {"shop", "/"}: false, {"shop", "/shop/"}: false, {"shop", "/shop/../bank"}: false,
	} {
		c := Change{Namespaces: map[string]string{assignment[0]: assignment[1]}}.Apply(Default())
		if err := c.Validate(); valid != (err == nil) {
			t.Errorf("%q: got %v", assignment, err)
		}
	}
}

func TestChangeKeepsOtherNamespaces(t *testing.T) {
	old := Cluster{Namespaces: map[string]string{"a": "/a", "b": "/b"}}
	next := Change{Namespaces: map[string]string{"b": "", "c": "/c"}}.Apply(old)
	if !maps.Equal(next.Namespaces, map[string]string{"a": "/a", "c": "/c"}) || len(old.Namespaces) != 2 {
		t.Errorf("got %v from %v", next.Namespaces, old.Namespaces)
	}
}
