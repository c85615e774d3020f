package placement

import (
	"testing"

	"muster/node/frameworks/definition"
)

func TestGroupUserCannotOpenAPortOutsideTheGroupsPools(t *testing.T) {
	publishing := func(port int, nodes string) *definition.App {
		return &definition.App{ID: "/shop/web", Publish: []definition.Published{{Port: port, Nodes: nodes}}}
	}
	everywhere := publishing(8080, definition.AllNodes)
	for name, c := range map[string]struct {
		group         string
		current, next *definition.App
		allowed       bool
	}{
		"the default":       {"/shop", nil, publishing(8080, ""), true},
		"its pools":         {"/shop", nil, publishing(8080, definition.PoolNodes), true},
		"all nodes":         {"/shop", nil, everywhere, false},
		"a wider entry":     {"/shop", publishing(8080, ""), everywhere, false},
		"an existing entry": {"/shop", everywhere, everywhere, true},
		"another port":      {"/shop", everywhere, publishing(8081, definition.AllNodes), false},
		"no group":          {"", nil, everywhere, true},
	} {
		versions := []*definition.App{publishing(8080, "")}
		if c.current != nil {
			versions = append(versions, c.current)
		}
		if err := emptyPolicy.CheckPortNodes(c.group, versions, c.next); (err == nil) != c.allowed {
			t.Errorf("%s: got %v, want allowed = %t", name, err, c.allowed)
		}
	}
}
