package volumes

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"muster/isolate/egress"
	"muster/node/volumes/wire"
)

func TestBackupsHaveTheRightsOfTheirService(t *testing.T) {
	bucket := httptest.NewServer(http.NotFoundHandler())
	defer bucket.Close()
	n := newTestNode(t)
	n.cfg.Egress = func(service string) *egress.Policy { return &egress.Policy{DenyLocal: service == "/a/db"} }
	store := &wire.Store{
		Location:    "s3://bucket/db" + wire.Extension,
		Credentials: []byte("AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=b\nAWS_ENDPOINT_URL=" + bucket.URL),
	}
	for _, operation := range []string{wire.Backup, wire.Restore, wire.List, wire.Verify} {
		_, err := n.call("new", wire.Request{Operation: operation, Service: "/a/db", Store: store}, io.Discard)
		expectFailure(t, err, egress.ErrDenied.Error())
	}
}
