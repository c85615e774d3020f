package transfer

//lint:file-ignore SA1019 the keys of backups and snapshots are X25519 keys, which every release reads

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"net"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/services"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/node/volumes/backups"
	"muster/node/volumes/wire"
)

// workerWithNode returns a Worker whose nodes respond with serve. The name of each secret is also its value.
func workerWithNode(serve func(wire.Request, *wire.Writer) *wire.Error) *liveWorker {
	s := movingScheduler()
	return newLiveWorker(LiveConfig{
		Do:   func(_ context.Context, f func(*services.Scheduler, time.Time) error) error { return f(s, time.Now()) },
		Peer: func(agent string) string { return agent },
		Term: func() uint64 { return 1 },
		Secret: func(name, _, _ string) ([]byte, error) {
			if name == "missing" {
				return nil, fs.ErrNotExist
			}
			return []byte(name), nil
		},
		Dial: func(context.Context, string) (net.Conn, error) {
			near, far := net.Pipe()
			go func() {
				out := wire.NewWriter(far)
				failure := serve(must(wire.NewReader(far).Request()), out)
				_ = out.Send(wire.Event{Result: &wire.Result{}, Error: failure}) // or the call fails
			}()
			return near, nil
		},
	})
}

func TestEncryptedBackupSendsNoPrivateKey(t *testing.T) {
	key := must(age.GenerateX25519Identity()).String()
	w := workerWithNode(func(r wire.Request, _ *wire.Writer) *wire.Error {
		if strings.Contains(fmt.Sprint(r), key) {
			t.Error("the node has received the private key")
		}
		if r.Operation != wire.EncryptedBackup || r.Recipient == "" {
			t.Errorf("got the request %+v, want an encrypted backup", r)
		}
		return nil
	})
	due := storage.BackupStatus{VolumeSet: storage.VolumeSet{Service: "/db"}, Backup: definition.Backup{KeySecret: key}}
	_, scheduled := w.backUpCurrent(t.Context(), due)
	_, group := w.BackUpGroupVolume(t.Context(), GroupTransfer{Keys: must(w.Keys(key, "", ""))}, nil, nil)
	for _, err := range []error{scheduled, group} {
		if err != nil {
			t.Error(err)
		}
	}
}

func TestCheckKeysFindsWhatWouldFailARestore(t *testing.T) {
	key, other := must(age.GenerateX25519Identity()), must(age.GenerateX25519Identity())
	for secret, want := range map[string]string{
		key.String(): "", fmt.Sprint(other, "\n# earlier\n", key): "", "": "no longer", "missing": "not exist",
		"password": "expected an age key", other.String(): "lacks the key", key.Recipient().String(): "needs the private",
	} {
		b := storage.BackupStatus{Backup: definition.Backup{KeySecret: secret, OnLoss: definition.RestoreOnLoss}}
		b.Recipient = key.Recipient().String()
		got := workerWithNode(nil).CheckKeys([]storage.BackupStatus{b})[""]
		if !strings.Contains(got, want) || (want == "" && got != "") {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestRestoreNeverChoosesAbandonedData(t *testing.T) {
	on := func(day int, lineage string) backups.Backup {
		return backups.Backup{Service: "/db", Time: time.Date(2026, 1, day, 0, 0, 0, 0, time.UTC), Lineage: lineage, Verified: true}
	}
	good, bad, branch := on(1, "1000000000aaaaaa"), on(2, "1000000000aaaaaa"), on(4, "1000000000bbbbbb")
	q := backups.Query{Lineage: branch.Lineage, Since: on(3, "").Time}
	for _, c := range []struct {
		stored         []backups.Backup
		restored, want string
	}{
		{[]backups.Backup{good, bad}, "/b/" + good.Name(), "/b/" + good.Name()},
		{[]backups.Backup{good, bad, branch}, "/b/" + good.Name(), "/b/" + branch.Name()},
		{[]backups.Backup{good, bad}, "", ""}, // after an upload
	} {
		v := moveAttempt{Worker: workerWithNode(func(_ wire.Request, out *wire.Writer) *wire.Error {
			must(out.Write(must(json.Marshal(c.stored))))
			return nil
		}).Worker}
		m := storage.Move{Service: "/db", Archive: "/b", Secondary: &storage.Copy{}}
		m, err := v.chooseOnBranch(t.Context(), m, Leader, q, protection.Branch{Location: c.restored})
		if (err != nil) != (c.want == "") || err == nil && m.Archive != c.want {
			t.Errorf("got %s and error %v, want %q", m.Archive, err, c.want)
		}
	}
}
