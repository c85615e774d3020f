package tasks

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"muster/node/client"
	"muster/offers/mesos"
)

func TestServiceNameDoesNotSelectAnotherGroupsTask(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/v2/apps/db", "/v2/apps/db.1", "/v2/apps/retail/db", "/v1/jobs/backup":
			fmt.Fprint(w, "{}")
		case "/v2/apps/unknown":
			w.WriteHeader(http.StatusInternalServerError)
		default:
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	nodes, err := client.New(client.Config{Address: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	const instance = ".instance-3cd6a424-bf91-4d81-8126-dc828e60abb6."
	for _, c := range []struct {
		text, id, name string
		accepted       bool
	}{
		{"db", "db" + instance + "_app.1", "db", true},
		{"retail/db", "retail_db" + instance + "db.1", "db", true},
		{"sidecar", "shop_pod" + instance + "sidecar.1", "sidecar", true},
		{"default/web", "pod-1", "default/web", true},
		{"db", "shop_pod" + instance + "db.1", "db", false},
		{"db.1", "shop_pod" + instance + "mydb.1", "mydb", false},
		{"backup", "shop_pod" + instance + "backup.1", "backup", false},
		{"unknown", "shop_pod" + instance + "unknown.1", "unknown", false},
		{"retail/db", "pod-1", "retail/db", false},
	} {
		task := &mesos.Task{TaskId: &mesos.TaskID{Value: &c.id}, Name: &c.name}
		if err := rejectNameCollision(t.Context(), nodes, c.text, task); err == nil != c.accepted {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
