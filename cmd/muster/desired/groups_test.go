package desired

import (
	"testing"

	"muster/offers/tenant"
)

func TestApplyLetsTheClusterDecideWhetherSettingsAreNested(t *testing.T) {
	store := new(session).groupKind().store.(groupStore)
	store.current = map[string]*tenant.Settings{"/shop/eu": {ID: "/shop/eu", Nested: true}}
	def := declaration{id: "/shop/eu"}
	def.Fields = map[string]any{"id": def.id, "isolated": true}

	changes, err := store.plan([]declaration{def})
	if err != nil || len(changes) != 1 || changes[0].request.(tenant.Settings).Nested {
		t.Errorf("got %+v, %v; want a request without nested", changes, err)
	}
}
