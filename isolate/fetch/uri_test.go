package fetch

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestChecksumIsNotPartOfFileName(t *testing.T) {
	for text, want := range map[string]string{
		"http://h/f#sha256=" + sha256Of(""):                                 "f",
		"http://h/f#SHA512=" + sha256Of("") + strings.ToUpper(sha256Of("")): "f",
		"/d/f#1":        "f#1",
		"/d/f#md5=1234": "f#md5=1234",
	} {
		it, err := parse(uri(text), "")
		if err != nil || it.name != want {
			t.Errorf("%s: %q %v", text, it.name, err)
		}
	}
}

func TestPasswordsOfInvalidURLsStayHidden(t *testing.T) {
	for _, text := range []string{
		"s3://id:hush/hush@bucket/k", "s3://id:/hush@bucket/k", "s3://id:12/hush@bucket/k", "ftp://u:hush%zz@h/f",
		"https://u:hush?hush@h/f", "https://u:12#hush@h/f", "https://u:hush/a@hush@h/f",
	} {
		it, err := parse(uri(text), "")
		if err == nil || !strings.Contains(err.Error(), "%2F") || strings.Contains(it.redacted+err.Error(), "hush") {
			t.Errorf("%s is redacted to %s with error %v, want a hint to use %%2F and no password",
				text, it.redacted, err)
		}
	}
	for text, shown := range map[string]string{
		"https://u:hush@h/100%": "https://xxxxx@h/100%", "http://h:80/@scope/f": "http://h:80/@scope/f",
		"https://token@h/f": "https://xxxxx@h/f", "https://token:x-oauth-basic@h/f": "https://xxxxx@h/f",
	} {
		if got := redact(text); got != shown {
			t.Errorf("redact(%s) = %s, want %s", text, got, shown)
		}
	}
}

func TestPrecheckAcceptsHadoopSchemesWithoutLocalClient(t *testing.T) {
	t.Setenv("HADOOP_HOME", t.TempDir())
	if err := Precheck(uri("gs://bucket/f")); err != nil {
		t.Error(err)
	}
	if err := Precheck(uri("htp://host/f")); err == nil {
		t.Error("a mistyped scheme was accepted")
	}
}

func FuzzParse(f *testing.F) {
	for _, s := range []string{"http://h/f", "file:///f", "/f", "f", "http://u:p@h/f?x#sha256=00", "file://", "\\", "a://b/../.."} {
		f.Add(s, "out")
	}
	f.Fuzz(func(t *testing.T, value, out string) {
		u := uri(value)
		if out != "" {
			u.OutputFile = &out
		}
		it, err := parse(u, "/home")
		if err != nil {
			return
		}
		if !filepath.IsLocal(it.name) || it.name == "." || strings.HasSuffix(it.name, "/") {
			t.Errorf("%q has the unsafe output name %q", value, it.name)
		}
		if (it.remote == nil) == (it.local == "") || it.local != "" && !filepath.IsAbs(it.local) {
			t.Errorf("URI %q has remote source %v and local path %q, want either a remote source or an absolute path",
				value, it.remote, it.local)
		}
	})
}
