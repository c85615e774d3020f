package service

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/node/client"
)

func TestCopiesOfAGroupNameItsVolumes(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/v2/apps":
			io.WriteString(w, `{"apps": [{"id": "/p2/web"}, {"id": "/other/p3/web"}]}`)
		case r.URL.Path == "/v2/volumes" && r.URL.Query().Get("service") == "":
			io.WriteString(w, `{"volumes": [
				{"serviceId": "/p1/db"}, {"serviceId": "/p1/@files"}, {"serviceId": "/p1/db"}, {"serviceId": "/p10/db"}]}`)
		case r.URL.Path == "/v2/volumes":
			io.WriteString(w, `{}`)
		default:
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	nodes, err := client.New(client.Config{Address: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	for id, want := range map[string]string{
		"/p1": "/p1 is a group: run `muster volume show NAME` with one of /p1/db, /p1/files",
		"/p2": "/p2 is a group",
		"/p3": "/p3 has no copies",
	} {
		c := showCopiesCommand()
		c.SetContext(t.Context())
		c.SetErr(io.Discard)
		_, err := getCopies(c, nodes, id)
		if err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
