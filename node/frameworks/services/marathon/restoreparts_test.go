package marathon

import (
	"archive/tar"
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/storage"
	"muster/node/volumes/archive"
)

// headOf returns the beginning of an archive with a part for each ID.
func headOf(t *testing.T, ids ...string) []byte {
	m := archive.Manifest{Format: 1, Service: ids[0]}
	for _, id := range ids {
		m.Volumes = append(m.Volumes, archive.Volume{Part: archive.Part{Service: id}})
	}
	text, marshalErr := json.Marshal(m)
	var plain bytes.Buffer
	headerErr := tar.NewWriter(&plain).WriteHeader(&tar.Header{Name: "muster-backup.json", Size: int64(len(text))})
	plain.Write(text)
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest))
	if err := errors.Join(marshalErr, headerErr, err); err != nil {
		t.Fatal(err)
	}
	return encoder.EncodeAll(plain.Bytes(), nil)
}

const wholeArchive = "/elsewhere/whole.tar.zst"

func uploadOf(head []byte) string {
	return `"upload":"f","head":"` + base64.StdEncoding.EncodeToString(head) + `"`
}

func TestOneArchiveRestoresAllVolumesOfItsWriter(t *testing.T) {
	upload := uploadOf(headOf(t, "/old/db", "/old/@files"))
	for source, location := range map[string]string{upload: "", `"from":"` + wholeArchive + `"`: wholeArchive} {
		for _, name := range []string{"/shop/db", "/shop/files"} {
			for _, protection := range []string{dailyBackup, `"instances":1`} {
				expectRestore(t, apiWithWriter(t, protection, nil), `"serviceId":"`+name+`",`+source, 200, "",
					"/shop/@files "+location, "/shop/db "+location)
			}
		}
		expectRestore(t, apiWithGroupVolume(t), `"serviceId":"/shop/db","groupVolumes":false,`+source, 200,
			"different times", "/shop/db "+location)
	}
}

func TestUnusableArchiveStartsNoRestore(t *testing.T) {
	for want, head := range map[string][]byte{
		"current data of /shop/files": headOf(t, "/shop/db", "/shop/@cache"),
		"not a backup":                []byte("text"),
		"--key-secret":                []byte("age-encryption.org/v1\n"),
	} {
		expectRestore(t, apiWithGroupVolume(t), `"serviceId":"/shop/db",`+uploadOf(head), 422, want)
	}
}

const download = `{"serviceId":"/shop/db","download":true}`

func TestDownloadWithoutAllVolumesIsRejected(t *testing.T) {
	lost := apiWithWriter(t, dailyBackup, func(i *storedCopy) { i.Lost = i.Service == "/shop/@files" })
	expect(t, lost, exchange{"POST /v2/backups", download, 422, "/shop/files (it is unavailable)"})
}

func TestLimitedUserCannotReachAProtectedVolumeThroughAnArchive(t *testing.T) {
	api := apiWithWriter(t, `"user":"nobody",`+dailyBackup, nil)
	expect(t, api, exchange{"PUT /v2/apps/shop/reader", `{"cmd":"x","instances":0,"user":"root",
		"container":{"volumes":[{"containerPath":"/v","groupVolume":"files","mode":"RO"}]}}`, 201, ""})
	limitToShop(api)
	expect(t, api, exchange{"POST /v2/backups", download, 422, "you may not read it"})
	expectRestore(t, api, `"serviceId":"/shop/db",`+uploadOf(headOf(t, "/shop/db", "/shop/@files")), 403, "")
}

func TestDownloadOfVolumesOnTwoNodesIsRejected(t *testing.T) {
	api := apiWithWriter(t, dailyBackup, func(i *storedCopy) {
		if i.Service == "/shop/@files" {
			i.Agent = "namesake"
		}
	})
	expect(t, api, exchange{"POST /v2/backups", download, 422, "/shop/files (it is on a)"})
}

func TestUndatedCopyOfALostVolumeIsNotAttachedAlone(t *testing.T) {
	api := apiWithWriter(t, dailyBackup, func(i *storedCopy) { i.Lost = true })
	api.info.Volumes = nil // no node can be asked
	id := placement.InstanceID("/shop/@files", "00000000-0000-4000-8000-000000000002")
	inScheduler(t, api, func(s *services.Scheduler, now time.Time) error {
		s.Tick(now)
		return s.Storage().RecallCopy(now, id, "a", 0)
	})
	expect(t, api, exchange{"POST /v2/volumes/" + id + "/attach?index=0", "", 422, "from different times"})
}

func TestRejectedUploadWithoutAManifestMentionsTheField(t *testing.T) {
	expectRestore(t, apiWithGroupVolume(t), `"serviceId":"/shop/db","upload":"f"`, 422,
		"without the field head, so /shop/db")
}

func TestVolumeThatHasOnlyBackupsIsOnNoNode(t *testing.T) {
	api := apiWithWriter(t, dailyBackup, func(i *storedCopy) {
		i.Lost = true
		i.Agent = storage.UnknownAgent
		i.Host = storage.UnknownAgent
	})
	inScheduler(t, api, func(s *services.Scheduler, now time.Time) error {
		s.Tick(now)
		if got := api.observeVolumes(s, nil).Backups; len(got) == 0 || got[0].Host != "" {
			t.Errorf("got %+v, want backups without a host", got)
		}
		return nil
	})
}
