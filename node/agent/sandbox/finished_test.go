package sandbox

import (
	"bytes"
	"cmp"
	"os"
	"path/filepath"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/protocol"
)

func TestDamagedLaunchRecordIsIgnored(t *testing.T) {
	s := &Sandboxes{work: t.TempDir()}
	executor := filepath.Join(s.work, "slaves/a/frameworks/f/executors/e")
	run, file := filepath.Join(executor, "runs/r"), filepath.Join(executor, launchFile)
	want := &protocol.RunTask{Framework: &mesos.FrameworkInfo{Name: new("shop")}}
	if err := cmp.Or(os.MkdirAll(run, 0o700), RecordLaunch(run, want)); err != nil {
		t.Fatal(err)
	}
	intact, err := os.ReadFile(file)
	if got := s.Launch("f", "e"); err != nil || !proto.Equal(got, want) {
		t.Fatalf("got %v, %v, want %v", got, err, want)
	}
	damaged := [][]byte{bytes.ReplaceAll(intact, []byte("shop"), []byte("bank"))}
	for n := range intact {
		damaged = append(damaged, intact[:n])
	}
	for _, content := range damaged {
		if err := os.WriteFile(file, content, 0o600); err != nil {
			t.Fatal(err)
		}
		if got := s.Launch("f", "e"); got != nil {
			t.Errorf("%q: got %v, want nil", content, got)
		}
	}
}
