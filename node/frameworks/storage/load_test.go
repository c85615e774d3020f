package storage

import (
	"strings"
	"testing"
)

func TestUnreadableCopyStopsItsGroupVolume(t *testing.T) {
	const key = "instance/shop_@files.instance-00000000-0000-4000-8000-000000000000._app.0"
	cat := newCatalog()
	failed := cat.Load(map[string][]byte{
		"volume/shop/@files": []byte(`{"group":"/shop","name":"files"}`),
		key:                  []byte(`{"index":"zero"}`),
	}, []string{key})

	if len(failed) != 1 || failed[key] == nil {
		t.Errorf("got the errors %v, want one for %s", failed, key)
	}
	if all := cat.Problems(); len(all) != 1 || all[0].ID != "/shop/@files" || !strings.Contains(all[0].Reason, key) {
		t.Errorf("got the problems %v, want one that names the entry", all)
	}
	if !cat.volumes["/shop/@files"].isQuarantined() {
		t.Error("moves and passes may still use the volume")
	}
}
