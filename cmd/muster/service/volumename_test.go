package service

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/node/client"
)

func TestVolumeNamesSelectAnInstanceOrAGroupVolume(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path + "?" + r.URL.Query().Get("service") {
		case "/v2/apps/shop/web?":
			io.WriteString(w, `{"app": {"id": "/shop/web", "container": {"volumes": [
				{"groupVolume": "uploads/a"}, {"groupVolume": "uploads/b"}, {"groupVolume": "menu", "mode": "RO"}]}}}`)
		case "/v2/apps/shop/db?":
			io.WriteString(w, `{"app": {"id": "/shop/db", "container": {"volumes": [
				{"groupVolume": "compose/a"}, {"groupVolume": "compose/b"}]}}}`)
		case "/v2/volumes?shop/web", "/v2/volumes?shop/db":
			io.WriteString(w, `{}`)
		case "/v2/volumes?":
			io.WriteString(w, `{"volumes": [{"instanceId": "db.instance-4f1c09ab-1", "serviceId": "/db", "index": 2}]}`)
		case "/v2/apps/4f1c09ab/volumes?":
			http.Error(w, "You are limited to group /shop", http.StatusForbidden)
		default:
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	nodes, err := client.New(client.Config{Address: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	for args, want := range map[string]string{
		"4f1c09ab/data":      "/db index=2 group= <nil>",
		"4f1c09ab/volumes":   "/db index=2 group= <nil>",
		"shop/web":           "uploads index=0 group=/shop <nil>",
		"shop/db":            "name one of /shop/compose/a, /shop/compose/b",
		"deleted":            "deleted index=0 group= <nil>",
		"2":                  "2 index=0 group= <nil>",
		"4f1c09ab --index 1": "omit --index",
		"shop/web --index 1": "[group index]",
	} {
		c := backupCommand()
		c.SetContext(t.Context())
		if err := c.ParseFlags(strings.Fields(args)); err != nil {
			t.Fatal(err)
		}
		name, err := resolveVolume(c, nodes, c.Flags().Arg(0))
		got := fmt.Sprintf("%s index=%s group=%s %v", name, c.Flag("index").Value, c.Flag("group").Value, err)
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", args, got, want)
		}
	}
}

func TestUnknownVolumeIsQuotedAsTyped(t *testing.T) {
	_, err := findVolume(nil, "mine", "/pay/uploads")
	if err == nil || !strings.Contains(err.Error(), `has no volume "/pay/uploads"`) {
		t.Errorf("got %v", err)
	}
}
