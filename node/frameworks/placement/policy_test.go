package placement

import (
	"errors"
	"testing"

	"muster/offers/registry/gate"
)

func TestNewFieldsWaitForTheEndOfTheUpgrade(t *testing.T) {
	type definition struct {
		Old string `json:"old"`
		New string `json:"new" since:"8"`
	}
	for _, c := range []struct {
		definition definition
		upgrading  bool
		want       error
	}{
		{definition{Old: "a"}, true, nil},
		{definition{New: "a"}, true, gate.ErrUnfinished},
		{definition{New: "a"}, false, nil},
	} {
		p := Policy{Cluster: testCluster{upgrading: c.upgrading}}
		if err := p.RequireFields(&c.definition); !errors.Is(err, c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
