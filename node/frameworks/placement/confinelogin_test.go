package placement

import (
	"strings"
	"testing"

	"muster/node/frameworks/definition"
)

func TestLoginMustBeInTheUsersGroup(t *testing.T) {
	for group, allowed := range map[string]bool{
		"": true, "/shop/prod": true, "/shop/prod/ops": true,
		"/shop": false, "/": false, "/bank": false, "/shop/production": false, "/shop/prod/../staging": false,
	} {
		a := &definition.App{
			ID: "/shop/prod/web", Container: &definition.Container{Docker: &definition.Docker{Image: "web"}},
			Networks: []definition.Network{{Mode: definition.BridgeNetwork}},
			Expose:   []definition.Expose{{Host: "shop.test", Login: group}},
		}
		err := emptyPolicy.CheckConfined("/shop/prod", a.ID, a, "")
		if (err == nil) != allowed || (err != nil && !strings.Contains(err.Error(), "expose.login")) {
			t.Errorf("login %q: got %v, want allowed = %t", group, err, allowed)
		}
	}
}
