package mesos

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

// The curl examples in the manual work exactly as written.
func TestManualCurlExamples(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 1)
	c.TLSClient(c.Nodes[0])
	text, err := os.ReadFile("../../docs/mesos/curl.md")
	if err != nil {
		t.Fatal(err)
	}
	script := "set -eu\n"
	for _, block := range strings.Split(string(text), "```sh\n")[1:] {
		code, _, _ := strings.Cut(block, "```")
		script += code
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*e2e.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-c", script)
	cmd.Dir, cmd.Env = t.TempDir(), append(os.Environ(),
		"API=https://"+c.Nodes[0].API(), "MUSTER_CA="+c.CAFile(), "MUSTER_TOKEN="+c.AdminToken)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	rest := string(out)
	for _, want := range []string{
		`"limits":{"cpus":{"value":2.0}`, `"name":"cpus","type":"SCALAR","scalar":{"value":2.0}`, `"persistence":{"id":"kept"`,
		`"type":"INVERSE_OFFERS"`, `"state":"DRAINED","config":{"max_grace_period":{"nanoseconds":5000000000}`,
	} {
		_, after, found := strings.Cut(rest, want)
		if !found {
			t.Fatalf("did not find %s in\n%s\noutput of\n%s", want, rest, out)
		}
		rest = after
	}
}
