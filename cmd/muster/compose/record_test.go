package compose

import (
	"net/http"
	"os"
	"testing"

	"muster/cmd/muster/compose/storage"
	"muster/node/client"
)

func TestRecordIsOptionalWithoutPermissionForConfigs(t *testing.T) {
	for list, exists := range map[string]bool{`{}`: false, `{"items": [{"name": "/shop/compose/volumes"}]}`: true} {
		mux := fakeCluster(t)
		mux.Handle("/muster/v1/configs", respond(http.StatusOK, list))
		mux.Handle("/muster/v1/configs/shop/compose/volumes", respond(http.StatusForbidden, "denied"))
		nodes, err := client.New(client.Config{Address: os.Getenv("MUSTER_API")})
		if err != nil {
			t.Fatal(err)
		}
		record, err := fetchRecord(t.Context(), nodes, recordName("shop"))
		if err == nil {
			err = record.store(t.Context(), nodes, storage.Record{Volumes: []*storage.Volume{{}}})
		}
		if (err != nil) != exists {
			t.Errorf("with the configs %s: got error %v", list, err)
		}
	}
}
