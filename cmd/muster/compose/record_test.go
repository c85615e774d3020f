package compose

import (
	"net/http"
	"os"
	"testing"

	"muster/cmd/muster/compose/storage"
	"muster/node/client"
)

func TestUnavailableRecordBlocksOnlyWhatNeedsIt(t *testing.T) {
	const exists = `{"items": [{"name": "/shop/compose/volumes"}]}`
	for _, c := range []struct {
		status int
		list   string
	}{
		{http.StatusForbidden, `{}`}, {http.StatusForbidden, exists},
		{http.StatusNotFound, `{"locked": true}`}, {http.StatusLocked, exists},
	} {
		mux := fakeCluster(t)
		mux.Handle("/muster/v1/configs", respond(http.StatusOK, c.list))
		mux.Handle("/muster/v1/configs/shop/compose/volumes", respond(c.status, "denied"))
		nodes, err := client.New(client.Config{Address: os.Getenv("MUSTER_API")})
		if err != nil {
			t.Fatal(err)
		}
		record, err := fetchRecord(t.Context(), nodes, recordName("shop"))
		if err != nil {
			t.Fatal(err)
		}
		check := func(what string, err error, wantError bool) {
			if (err != nil) != wantError {
				t.Errorf("%v: %s: got error %v", c, what, err)
			}
		}
		volumes := []*storage.Volume{{Scope: storage.Shared}}
		unlisted := &storage.State{Disks: []storage.Disk{{Err: errUnavailable}}}
		check("store", record.store(t.Context(), nodes, storage.Record{Volumes: volumes}), false)
		check("move", record.store(t.Context(), nodes, storage.Record{Moves: []storage.Move{{}}}), true)
		check("new volume", record.checkUpdate(&storage.State{}, volumes), false)
		check("offline node", record.checkUpdate(unlisted, nil), false)
		check("new volume and offline node", record.checkUpdate(unlisted, volumes), c.list == exists)
		_, err = execute("-p", "shop", "down", "-v")
		check("down without a file", err, c.list == exists)
	}
}
