package volumes

import (
	"crypto/rand"
	"os"
	"strings"
	"testing"
	"time"

	"muster/node/volumes/backups"
	"muster/node/volumes/s3/s3test"
	"muster/node/volumes/wire"
)

func bucketOn(server *s3test.Server) *wire.Store {
	return &wire.Store{Location: "s3://backups/shop", Credentials: []byte(server.Credentials)}
}

func TestBackupIsDownloadedOnlyWithoutAProof(t *testing.T) {
	n := newTestNode(t)
	server := s3test.Start(t)
	data := make([]byte, 1<<20)
	rand.Read(data)
	check(t, os.WriteFile(n.path("old/data"), data, 0o600))
	request := wire.Request{Operation: wire.Backup, Service: "/db", Store: bucketOn(server)}

	result, err := n.call("old", request, nil)
	check(t, err)
	if sent := server.Sent.Load(); sent > result.Bytes/100 || len(server.Objects()) != 2 {
		t.Errorf("downloaded %d of %d bytes, and stored %d objects", sent, result.Bytes, len(server.Objects()))
	}

	server.Damaging.Store(true)
	_, err = n.call("old", request, nil)
	expectFailure(t, err, "failed verification")
}

func TestUnrestorableArchiveIsNotUploaded(t *testing.T) {
	server := s3test.Start(t)
	p, err := newTestNode(t).openPlace(bucketOn(server), true)
	check(t, err)
	defer p.Close()

	_, err = p.put(t.Context(), &call{}, backups.Backup{}, nil, writeBytes([]byte("not an archive")))
	expectFailure(t, err, "not a backup")
	if stored := server.Objects(); len(stored) > 0 {
		t.Errorf("the bucket has %q", stored)
	}
}

func TestRetentionWarnsIfTheBucketKeepsDeletedBackups(t *testing.T) {
	const expiry = "<Status>Enabled</Status>" +
		"<NoncurrentVersionExpiration><NoncurrentDays>7</NoncurrentDays></NoncurrentVersionExpiration>"
	n := newTestNode(t)
	server := s3test.Start(t)
	store := bucketOn(server)
	store.Scheduled = true
	store.Keep = 1
	p, err := n.openPlace(store, true)
	check(t, err)
	defer p.Close()
	request := wire.Request{Operation: wire.Backup, Service: "/db", Store: store}
	first, err := n.call("old", request, nil)
	check(t, err)
	expired := backups.Backup{Service: "/db", Time: time.Unix(1, 0), Lineage: first.Lineage}

	for _, rules := range [][]string{nil, {expiry}} {
		server.EnableVersioning(rules...)
		check(t, p.Put(t.Context(), expired.Name(), nil, writeBytes([]byte("expired"))))
		result, err := n.call("old", request, nil)
		check(t, err)
		if warns := strings.Contains(result.Warning, "NoncurrentVersionExpiration"); warns != (rules == nil) {
			t.Errorf("with the rules %q: got the warning %q", rules, result.Warning)
		}
	}
}
