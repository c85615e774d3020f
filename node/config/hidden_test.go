package config

import (
	"errors"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// A new setting that names a file must be hidden from tasks, or be listed here.
func TestFilesWithSecretsAreHiddenFromTasks(t *testing.T) {
	public := []string{"log_file", "tls_cert", "acme_ca_file"}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Config]()) {
		key := field.Tag.Get("key")
		if !strings.HasSuffix(field.Tag.Get("kind"), "file") || slices.Contains(public, key) {
			continue
		}
		var c Config
		reflect.ValueOf(&c).Elem().FieldByIndex(field.Index).SetString("/srv/file")
		if !slices.Contains(c.HiddenPaths(), "/srv/file") {
			t.Errorf("tasks can read the file that %s names", key)
		}
	}
}

func TestArchiveOfSymlinkedKeyIsHidden(t *testing.T) {
	archive, c := t.TempDir(), Config{TLSKey: t.TempDir() + "/privkey.pem"}
	if err := errors.Join(os.WriteFile(archive+"/1.pem", nil, 0o600), os.Symlink(archive+"/1.pem", c.TLSKey)); err != nil {
		t.Fatal(err)
	}
	if !slices.Contains(c.HiddenPaths(), archive) {
		t.Error("tasks can read renewed keys")
	}
	if err := os.WriteFile(archive+"/passwd", nil, 0o600); err != nil || slices.Contains(c.HiddenPaths(), archive) {
		t.Errorf("a directory with other files is hidden (%v)", err)
	}
}
