package compose

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"muster/node/apitypes"
	"muster/node/secrets/catalog"
)

// fakeCluster points the commands at a server that has no services or jobs, and returns its routes.
func fakeCluster(t *testing.T) *http.ServeMux {
	mux := http.NewServeMux()
	mux.Handle("/", respond(http.StatusOK, "{}"))
	mux.Handle("/api/v1", respond(http.StatusOK, ""))
	mux.Handle("/v1/jobs", respond(http.StatusOK, "[]"))
	mux.Handle("GET /muster/v1/projects/", respond(http.StatusOK, "0"))
	mux.Handle("POST /muster/v1/projects/", respond(http.StatusOK,
		`{"operation": 1, "project": {"command": {"id": 1, "state": "succeeded"}}}`))
	mux.Handle("/muster/v1/configs/{project}/compose/volumes", http.NotFoundHandler())
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	t.Setenv("MUSTER_API", server.URL)
	return mux
}

func respond(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}
}

func TestDownWithVolumesReadsStandardInput(t *testing.T) {
	fakeCluster(t)
	name := filepath.Join(t.TempDir(), "input")
	if err := os.WriteFile(name, []byte("{name: shop, services: {db: {image: a}}}"), 0o644); err != nil {
		t.Fatal(err)
	}
	input, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer input.Close()
	defer func(previous *os.File) { os.Stdin = previous }(os.Stdin)
	os.Stdin = input
	if out, err := execute("-f", "-", "down", "-v"); err != nil || !strings.Contains(out, "shop is not deployed") {
		t.Errorf("got %v and %q", err, out)
	}
}

func TestDownKeepsVolumesOfProjectWithSameGroup(t *testing.T) {
	mux := fakeCluster(t)
	mux.Handle("/v2/apps", respond(http.StatusOK,
		`{"apps": [{"id": "/my-app/db", "labels": {"muster.compose.project": "my-app"}}]}`))
	mux.Handle("GET /muster/v1/volumes", respond(http.StatusOK, `{"nodes": [{"node": "a", "hostname": "a",
		"volumes": [{"kind": "group", "owner": "/my-app", "id": "compose/data"}]}]}`))
	if out, err := execute("-p", "my_app", "down", "-v"); err != nil || strings.Contains(out, "data: deleted") {
		t.Errorf("got %v and %q", err, out)
	}
}

func TestDownReportsSharedVolumeOnOfflineNode(t *testing.T) {
	record, err := json.Marshal(catalog.Status{Files: catalog.Value([]byte(
		`{"format": 1, "volumes": [{"project": "shop", "path": "compose/data", "scope": "shared", "node": "a"}]}`))})
	if err != nil {
		t.Fatal(err)
	}
	mux := fakeCluster(t)
	mux.Handle("/muster/v1/configs/shop/compose/volumes", respond(http.StatusOK, string(record)))
	mux.Handle("/muster/v1/volumes", respond(http.StatusOK, `{"away": [{"node": "a"}]}`))
	out, err := execute("-p", "shop", "down", "-v")
	if err != nil || !strings.Contains(out, "data: not deleted") || strings.Contains(out, "data: deleted") {
		t.Errorf("got %v and %q", err, out)
	}
}

func TestDownDeletesVolumeOfServiceThatIsKeptForHostPath(t *testing.T) {
	mux := fakeCluster(t)
	mux.Handle("GET /v2/apps", respond(http.StatusOK, `{"apps": [{"id": "/shop/db",
		"labels": {"muster.compose.project": "shop", "muster.compose.host-paths": "srv"}}]}`))
	mux.Handle("/v2/volumes", respond(http.StatusOK, `{"volumes": [{"serviceId": "/shop/db", "host": "a",
		"volumes": [{"containerPath": "volumes", "persistenceId": "v"}]}]}`))
	mux.Handle("GET /muster/v1/volumes", respond(http.StatusOK, `{"nodes": [{"node": "a", "hostname": "a",
		"volumes": [{"kind": "service", "owner": "/shop/db", "id": "v", "directories": ["data"]}]}]}`))
	var deleted atomic.Bool
	mux.HandleFunc("DELETE /muster/v1/volumes", func(http.ResponseWriter, *http.Request) { deleted.Store(true) })
	if out, err := execute("-p", "shop", "down", "-v"); err != nil || !deleted.Load() {
		t.Errorf("the volume was not deleted: got %v and %q", err, out)
	}
}

func TestDownDoesNotClaimToEraseAVolumeInTheTrash(t *testing.T) {
	record, err := json.Marshal(catalog.Status{Files: catalog.Value([]byte(`{"format": 1, "volumes": [
		{"project": "shop", "path": "compose/old", "scope": "shared", "node": "a"},
		{"project": "shop", "path": "compose/live", "scope": "shared", "node": "a"}]}`))})
	if err != nil {
		t.Fatal(err)
	}
	mux := fakeCluster(t)
	mux.Handle("/muster/v1/configs/shop/compose/volumes", respond(http.StatusOK, string(record)))
	mux.Handle("GET /muster/v1/volumes", respond(http.StatusOK, `{"nodes": [{"node": "a", "hostname": "a",
		"volumes": [{"kind": "group", "owner": "/shop", "id": "compose/live"}],
		"trash": [{"kind": "group", "owner": "/shop", "id": "compose/old", "entry": "e1"}]}]}`))
	mux.HandleFunc(apitypes.TrashPath+"/e1", func(http.ResponseWriter, *http.Request) { t.Error("the entry was erased") })

	out, err := execute("-p", "shop", "down", "-v", "--erase", "--dry-run")
	if err != nil || !strings.Contains(out, "live") || strings.Contains(out, "old") {
		t.Errorf("dry run: got %v and %q", err, out)
	}
	out, err = execute("-p", "shop", "down", "-v", "--erase", "--yes")
	if err != nil || !strings.Contains(out, "live: deleted") || !strings.Contains(out, "old: not found") ||
		strings.Contains(out, "old: deleted") {
		t.Errorf("got %v and %q", err, out)
	}
}
