package marathon

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/services"
	"muster/node/frameworks/services/mover"
	"muster/node/volumes/backups"
	"muster/node/volumes/wire"
)

func dbBackup(day int) string    { return backupOf("/shop/db", day, "1").Name() }
func filesBackup(day int) string { return backupOf("/shop/@files", day, "2").Name() }

func backupOf(service string, day int, lineageDigit string) backups.Backup {
	return backups.Backup{
		Service: service, Time: time.Date(2026, 1, day, 0, 0, 0, 0, time.UTC),
		Lineage: strings.Repeat(lineageDigit, 16), Verified: true,
	}
}

// withStoredBackups gives every directory the backups of both volumes of the days 2 and 4. On day 1, the group volume
// had none yet. On day 3, another cluster has written one too. On day 5, its backup has failed.
func withStoredBackups(t *testing.T, api *API) *API {
	all := []backups.Backup{
		backupOf("/shop/@files", 2, "2"), backupOf("/shop/@files", 3, "2"), backupOf("/shop/@files", 3, "3"),
		backupOf("/shop/@files", 4, "2"),
	}
	all[2].Verified = false
	for day := 1; day <= 5; day++ {
		all = append(all, backupOf("/shop/db", day, "1"))
	}
	listing, err := json.Marshal(all)
	if err != nil {
		t.Fatal(err)
	}
	single, whole := headOf(t, "/shop/db"), headOf(t, "/shop/db", "/shop/@files")
	api.info.Volumes = mover.New(mover.Config{
		Term: func() uint64 { return 1 }, Peer: func(agent string) string { return agent },
		Dial: func(context.Context, string) (net.Conn, error) {
			client, server := net.Pipe()
			go func() { // the request reports a failed write
				out := wire.NewWriter(server)
				switch r, _ := wire.NewReader(server).Request(); {
				case r.Operation != wire.Fetch:
					_, _ = out.Write(listing)
				case r.Store.Location == wholeArchive:
					_, _ = out.Write(whole)
				default:
					_, _ = out.Write(single)
				}
				_ = out.Send(wire.Event{Result: &wire.Result{}})
			}()
			return client, nil
		},
	})
	return api
}

// expectRestore requests a restore, and checks the response and the archives of the moves, ordered by volume.
func expectRestore(t *testing.T, api *API, fields string, status int, response string, want ...string) {
	t.Helper()
	expect(t, withStoredBackups(t, api),
		exchange{"POST /v2/moves", `{"kind":"restore",` + fields + `}`, status, response})
	var got []string
	inScheduler(t, api, func(s *services.Scheduler, _ time.Time) error {
		moves := s.Storage().Moves()
		for _, m := range moves {
			got = append(got, m.Service+" "+m.Archive)
			if len(moves) > 1 && (m.Together == "" || m.Together != moves[0].Together) {
				t.Errorf("%s: the moves do not switch together: %+v", fields, moves)
			}
		}
		return nil
	})
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("%s: got the restores %q, want %q", fields, got, want)
	}
}

func TestBackupSelectsAnInstantForAllVolumesOfItsWriter(t *testing.T) {
	stop := func(i *storedCopy) { i.Spare = i.Service == "/shop/db" }
	for _, volume := range []string{"/shop/db", "/shop/files"} {
		both := func(directory string, day int) []string {
			return []string{"/shop/@files " + directory + filesBackup(day), "/shop/db " + directory + dbBackup(day)}
		}
		for from, want := range map[string][]string{
			dbBackup(2):                  both("/backups/", 2),
			filesBackup(2):               both("/backups/", 2),
			"/backups/" + dbBackup(2):    both("/backups/", 2),
			"/backups/" + filesBackup(2): both("/backups/", 2),
			"/copied/" + dbBackup(2):     both("/copied/", 2),
			"/copied":                    both("/copied/", 4),
			"/backups/":                  {"/shop/@files /backups", "/shop/db /backups"},
			"":                           {"/shop/@files /backups", "/shop/db /backups"},
		} {
			fields := fmt.Sprintf(`"serviceId":%q,"from":%q`, volume, from)
			expectRestore(t, apiWithGroupVolume(t), fields, 200, "", want...)
			expectRestore(t, apiWithWriter(t, `"instances":0,`+dailyBackup, stop), fields, 200, "", want...)
		}
	}
}

func TestLatestBackupsOfAStoppedWriterMustMatch(t *testing.T) {
	api := apiWithWriter(t, `"instances":0,`+dailyBackup, func(i *storedCopy) { i.Spare = i.Service == "/shop/db" })
	expectRestore(t, api, `"serviceId":"/shop/db"`, 200, "", "/shop/@files /backups", "/shop/db /backups")
	inScheduler(t, api, func(s *services.Scheduler, _ time.Time) error {
		for id, other := range map[string]string{"/shop/db": "/shop/@files", "/shop/@files": "/shop/db"} {
			if got := s.Storage().RestoredWith(id, 0); len(got) != 1 || got[0].Service != other {
				t.Errorf("%s is matched with %+v, want %s", id, got, other)
			}
		}
		return nil
	})
}

func TestRestoreWithoutAllBackupsOfAnInstantStartsNothing(t *testing.T) {
	for from, want := range map[string]string{
		dbBackup(1): "`muster volume restore /shop/db node:/backups/" + dbBackup(1) + " --index 0 --single-volume`",
		dbBackup(3): "backups of different data from 2026-01-03T00:00:00Z",
		dbBackup(5): "/shop/files has the same writer as /shop/db, but no backup from 2026-01-05T00:00:00Z in /backups",
		dbBackup(6): "was not found",
	} {
		expectRestore(t, apiWithGroupVolume(t), `"serviceId":"/shop/db","from":"`+from+`"`, 422, want)
	}
}

func TestRestoreOfOneOfAWritersVolumesIsNeverAPlainSuccess(t *testing.T) {
	const warning = "its data is from different times: /shop/files"
	expectRestore(t, apiWithGroupVolume(t), `"serviceId":"/shop/db","groupVolumes":false,"from":"`+dbBackup(1)+`"`,
		200, warning, "/shop/db /backups/"+dbBackup(1))

	for source, archive := range map[string]string{`"upload":"f"`: "", `"from":"/other.tar.zst"`: "/other.tar.zst"} {
		fields, restored := `"serviceId":"/shop/db",`+source, "/shop/db "+archive
		expectRestore(t, apiWithGroupVolume(t), fields, 422, "first run `muster service scale /shop/db 0 --wait=false`")
		expectRestore(t, apiWithGroupVolume(t), `"serviceId":"/shop/files",`+source, 422, "current data of /shop/db")

		expectRestore(t, apiWithGroupVolume(t), fields+`,"groupVolumes":false`, 200, warning, restored)
		expectRestore(t, apiWithWriter(t, `"instances":0,`+dailyBackup, nil), fields, 200, warning, restored)
		lose := func(i *storedCopy) { i.Lost = true }
		expectRestore(t, apiWithWriter(t, dailyBackup, lose), fields, 422, "--single-volume")
		expectRestore(t, apiWithWriter(t, `"instances":0,`+dailyBackup, lose), fields, 200, warning, restored)
		expectRestore(t, apiWithWriter(t, `"instances":1`, nil), fields, 200, warning, restored)
	}
}

func TestLimitedUserCannotRestoreAProtectedVolumeThroughItsWriter(t *testing.T) {
	for reader, status := range map[string]int{"nobody": 200, "root": 403} {
		api := apiWithWriter(t, `"user":"nobody",`+dailyBackup, nil)
		expect(t, api, exchange{"PUT /v2/apps/shop/reader", `{"cmd":"x","instances":0,"user":"` + reader + `",
			"container":{"volumes":[{"containerPath":"/v","groupVolume":"files","mode":"RO"}]}}`, 201, ""})
		limitToShop(api)
		if status == 200 {
			expectRestore(t, api, `"serviceId":"/shop/db"`, status, "", "/shop/@files /backups", "/shop/db /backups")
		} else {
			expectRestore(t, api, `"serviceId":"/shop/db"`, status, "exceeds the policy of group /shop")
		}
	}
}

func TestBackupOfAServiceIsNotExtractedIntoItsGroupVolume(t *testing.T) {
	expectRestore(t, apiWithGroupVolume(t), `"serviceId":"/shop/files","from":"`+dbBackup(1)+`"`, 422, "no backup from")
}
