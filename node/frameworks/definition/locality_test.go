package definition

import (
	"testing"
)

func parseWith(t *testing.T, fields string) *App {
	t.Helper()
	f, err := Parse([]byte(`{"id":"/a","cmd":"serve",` + fields + `}`))
	if err != nil {
		t.Fatal(err)
	}
	a, err := f.New()
	if err != nil {
		t.Fatalf("%s: %v", fields, err)
	}
	return a
}

func TestGlobalServerWithVolumesMixesNodeData(t *testing.T) {
	mount := func(fields string) string {
		return `"container":{"volumes":[{` + fields + `}]},"mode":"global"`
	}
	persistent := mount(`"containerPath":"d","mode":"RW","persistent":{"size":1}`)
	const published = `,"publish":[{"port":80}]`
	for fields, want := range map[string]bool{
		persistent + published:                                            true,
		persistent + `,"portDefinitions":[{"port":80}]`:                   true,
		persistent + `,"networks":[{"mode":"container","name":"muster"}]`: true,
		persistent: false,
		persistent + published + `,"locality":"site"`:                       false,
		persistent + published + `,"locality":"cluster"`:                    false,
		persistent + published + `,"constraints":[["hostname","IS","one"]]`: false,
		persistent + published + `,"mode":"replicated"`:                     false,
		`"mode":"global"` + published:                                       false,

		mount(`"containerPath":"d","mode":"RO","groupVolume":"d"`) + published: true,
		mount(`"containerPath":"d","mode":"RW","hostPath":"/d"`) + published:   true,
		mount(`"containerPath":"d","mode":"RO","hostPath":"/d"`) + published:   false,
	} {
		if got := parseWith(t, fields).MixesNodeData(); got != want {
			t.Errorf("%s: got %t, want %t", fields, got, want)
		}
	}
}

func TestClusterLocalityIsStoredAsALabelAndRestartsNothing(t *testing.T) {
	unset, cluster := parseWith(t, `"mem":32`), parseWith(t, `"mem":32,"locality":"cluster"`)
	if cluster.Locality != "" || !cluster.HasLocality() || !cluster.SameRunSpec(unset) {
		t.Errorf("got the locality %q and the labels %v", cluster.Locality, cluster.Labels)
	}
	local, err := Fields{"locality": "node"}.Merge(cluster)
	if err != nil || local.Locality != "node" || len(local.Labels) > 0 {
		t.Errorf("after a partial update: got %+v, %v", local, err)
	}
}
