package registryconfig

import (
	"strings"
	"testing"
)

func TestParseMirror(t *testing.T) {
	for text, want := range map[string]Mirror{
		"m.example":                     {Host: "m.example"},
		"http://m:5000/":                {Host: "m:5000", Insecure: true},
		"https://m/v2":                  {Host: "m"},
		"https://m/docker-hub/":         {Host: "m", Prefix: "docker-hub"},
		"https://m/v2/caches/docker.io": {Host: "m", Prefix: "caches/docker.io"},
		"https://m/v2cache":             {Host: "m", Prefix: "v2cache"},
	} {
		if got, err := ParseMirror(text); err != nil || got != want {
			t.Errorf("%s: got %+v and error %v, want %+v", text, got, err, want)
		}
	}
}

func TestInvalidMirrorIsRejected(t *testing.T) {
	for text, want := range map[string]string{
		"ftp://m":                     "neither http",
		"https://":                    "not a valid registry",
		"https://m/a?b":               "not a valid registry",
		"https://u:hunter2@m":         "not a valid registry",
		"https://u:hunter2@m:port":    "not a URL",
		"https://m/Cache":             "lowercase",
		"https://m/a/../b":            "repository name",
		"https://index.docker.io/v1/": "takes no path",
	} {
		_, err := ParseMirror(text)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %q without the password", text, err, want)
		}
	}
}
