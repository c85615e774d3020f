package compose

import (
	"testing"

	"github.com/compose-spec/compose-go/v2/types"
)

func TestScaleRejectsGlobalService(t *testing.T) {
	var a, b types.ServiceConfig
	a.Deploy = &types.DeployConfig{Mode: "global"}
	b.Extensions = types.Extensions{"x-muster": map[string]any{"mode": "global"}}
	for flag, fails := range map[string]bool{"a=0": true, "b=2": true, "c=2": false} {
		f := updateFlags{scale: []string{flag}}
		if err := f.applyScale(&types.Project{Services: types.Services{"a": a, "b": b, "c": {}}}); (err != nil) != fails {
			t.Errorf("%s: got %v", flag, err)
		}
	}
}
