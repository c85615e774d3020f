package taskclient

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

const jobRun = "_20260101000000abcde.3cd6a424bf914d818126dc828e60abb6"

func TestServiceIDDoesNotSelectJobNamedLikeInstance(t *testing.T) {
	const instance = "shop.example.instance-3cd6a424-bf91-4d81-8126-dc828e60abb6"
	for id, want := range map[string]bool{
		instance + "._app.1": true, instance + ".web.1": true,
		"shop.example.instance-x" + jobRun: false, instance + jobRun: false, instance + ".web.1" + jobRun: false,
	} {
		if got := Abbreviates("/shop.example", id); got != want {
			t.Errorf("%s: got %v, want %v", id, got, want)
		}
	}
}

func TestServiceNameDoesNotSelectAnotherGroupsTask(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/v2/apps/db", "/v2/apps/db.1", "/v2/apps/retail/db", "/v1/jobs/backup", "/v1/jobs/cafe",
			"/v2/apps/shop.example", "/v2/apps/retail/web", "/v1/jobs/retail.backup":
			fmt.Fprint(w, "{}")
		case "/v2/apps/unknown":
			w.WriteHeader(http.StatusInternalServerError)
		case "/v2/apps/offline.retail":
			w.WriteHeader(http.StatusServiceUnavailable)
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
		{"26db", "wget.c71b26db", "wget", true},
		{"db", "wget.c71b26db", "wget", false},
		{"cafe", "wget.c71bcafe", "wget", false},
		{"db", "shop_pod" + instance + "db.1", "db", false},
		{"db.1", "shop_pod" + instance + "mydb.1", "mydb", false},
		{"backup", "shop_pod" + instance + "backup.1", "backup", false},
		{"unknown", "shop_pod" + instance + "unknown.1", "unknown", false},
		{"retail/db", "pod-1", "retail/db", false},
		{"web.retail", "retail_web" + instance + "_app.1", "web.retail", true},
		{"offline.retail", "retail_offline" + instance + "_app.1", "offline.retail", true},
		{"retail.backup", "retail.backup" + jobRun, "retail.backup", true},
		{"db.retail" + jobRun, "db.retail" + jobRun, "db.retail", true},
		{"db.retail", "db.retail" + jobRun, "db.retail", false},
		{"offline.retail", "offline.retail" + jobRun, "offline.retail", false},
		{"shop.example", "shop.example" + jobRun, "shop.example", false},
		{"shop.example", "example_shop" + instance + "_app.1", "shop.example", false},
		{"retail.backup", "backup_retail" + instance + "_app.1", "retail.backup", false},
	} {
		task := &mesos.Task{TaskId: &mesos.TaskID{Value: &c.id}, Name: &c.name}
		if err := RejectNameCollision(t.Context(), nodes, c.text, task); err == nil != c.accepted {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestServiceNameDoesNotSelectTheTaskOfAGroupsFramework(t *testing.T) {
	id := &mesos.FrameworkID{Value: new("f")}
	frameworks, err := proto.MarshalOptions{AllowPartial: true}.Marshal(&master.Response{
		GetFrameworks: &master.Response_GetFrameworks{Frameworks: []*master.Response_GetFrameworks_Framework{{
			Active: new(true), Connected: new(true), Recovered: new(false), FrameworkInfo: &mesos.FrameworkInfo{
				Id: id, User: new("u"), Name: new("n"),
				Labels: &mesos.Labels{Labels: []*mesos.Label{{Key: new("muster.group"), Value: new("/shop")}}},
			},
		}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	routes := http.NewServeMux()
	routes.HandleFunc("/v2/apps/bank/db", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "{}") })
	routes.HandleFunc("/api/v1", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/x-protobuf")
		fmt.Fprintf(w, "%s", frameworks)
	})
	server := httptest.NewServer(routes)
	defer server.Close()
	nodes, err := client.New(client.Config{Address: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	for text, accepted := range map[string]bool{"db.bank": false, "/bank/db": false, "bank/db": false, "7": true} {
		task := &mesos.Task{TaskId: &mesos.TaskID{Value: &text}, FrameworkId: id}
		if err := RejectNameCollision(t.Context(), nodes, text, task); err == nil != accepted {
			t.Errorf("%s: got %v", text, err)
		}
	}
}
