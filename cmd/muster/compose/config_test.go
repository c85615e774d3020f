package compose

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// runConfig runs `muster compose config` in a new directory named shop that holds the given files.
func runConfig(t *testing.T, files map[string]string, args ...string) (string, error) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "shop")
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(dir)
	return execute(append(args, "config")...)
}

func execute(args ...string) (string, error) {
	var out bytes.Buffer
	c := Commands()[0]
	c.SilenceUsage = true
	c.SetOut(&out)
	c.SetErr(&out)
	c.SetArgs(args)
	err := c.Execute()
	return out.String(), err
}

func TestConfigReadsOverridesVariablesAndProfiles(t *testing.T) {
	files := map[string]string{
		"compose.yaml": `services:
  web:
    image: app:${TAG}
    env_file: web.env
    command: |
      sh -c "a
      b"
    volumes: ["../shared:/shared:ro"]
  debug: {image: tools, profiles: [debug], env_file: web.env}
`,
		"compose.override.yaml": "services: {web: {environment: {MODE: override}}}\n",
		".env":                  "TAG=1.10\n",
		"web.env":               "FROM_FILE=yes\nMODE=file\n",
		"../shared/a":           "a",
	}
	plain, err := runConfig(t, files)
	for _, want := range []string{"id: /shop/web", "image: app:1.10", `FROM_FILE: "yes"`, "MODE: override", "/shop/bind..._shared"} {
		if err != nil || !strings.Contains(plain, want) || strings.Contains(plain, "debug") || strings.Contains(plain, "warning") {
			t.Errorf("got %v, want %q in\n%s", err, want, plain)
		}
	}
	out, err := runConfig(t, files, "-f", "compose.yaml", "--profile", "debug", "-p", "other")
	if err != nil || !strings.Contains(out, "id: /other/debug") || strings.Count(out, "MODE: file") != 2 {
		t.Errorf("with flags: got %v and\n%s", err, out)
	}
	for name, text := range files {
		files[name] = "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n")
	}
	if windows, err := runConfig(t, files); err != nil || windows != plain {
		t.Errorf("with BOM and CRLF: got %v and\n%s", err, windows)
	}
}

func TestConfigErrorsNameTheKey(t *testing.T) {
	for service, want := range map[string]string{
		"{image: a, env_file: none.env}":       "services.web.env_file",
		`{image: "a:${UNSET}"}`:                "services.web.image",
		"{image: a, imgae: b}":                 "imgae",
		`{image: a, volumes: ["${UNSET}:/a"]}`: "volumes: invalid spec",
	} {
		if _, err := runConfig(t, map[string]string{"compose.yaml": "services: {web: " + service + "}"}); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", service, err, want)
		}
	}
}

func TestExampleTranslatesWithoutWarnings(t *testing.T) {
	t.Setenv("DB_PASSWORD", "a")
	if out, err := execute("-f", "../../../deploy/examples/compose/compose.yaml", "config", "-q"); err != nil || out != "" {
		t.Errorf("got %v and %q", err, out)
	}
}

func TestSyntaxErrorsNameTheCause(t *testing.T) {
	for text, want := range map[string]string{
		"services:\n\tweb: {image: a}\n": "compose.yaml:2: invalid YAML",
		"```yaml\nservices: {}\n```\n":   "compose.yaml: invalid YAML",
		"name:\u00a0a\nservices: {}\n":   "compose.yaml:2: invalid YAML",
	} {
		if _, err := runConfig(t, map[string]string{"compose.yaml": text}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
