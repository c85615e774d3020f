package e2e

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"runtime"
	"testing"
	"time"

	"muster/deploy/testbed"
	"muster/isolate/isolatetest"
)

// Timeout is how long a test waits for an expected event.
const Timeout = testbed.Timeout

// defaultParallelism is how many tests of a suite run at once. It exceeds the number of cores, because tests mostly wait.
var defaultParallelism = min(3*runtime.NumCPU(), 12)

// MinReadyTimeVariable holds the daemons' setting min_ready_time. Main shortens it, because the suites update services
// hundreds of times. A test gets the default by setting the variable to "".
const MinReadyTimeVariable = "MUSTER_MIN_READY_TIME"

// Main runs a suite. Call it from TestMain.
func Main(m *testing.M) {
	if isolatetest.IsChildProcess() {
		os.Exit(m.Run())
	}
	err := errors.Join(
		hideDocker(), os.Setenv(MinReadyTimeVariable, "200ms"), flag.Set("test.parallel", fmt.Sprint(defaultParallelism)),
	)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// hideDocker keeps `muster compose up` from importing the volumes of this machine's Docker.
func hideDocker() error {
	dir := SourcePath("deploy/e2e/testdata/emptydocker")
	if err := os.Setenv("DOCKER_HOST", "unix://"+dir+"/none"); err != nil {
		return err
	}
	return os.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

// RerunIsolated runs the calling test again in its own process and network namespace, in parallel with other tests. If it
// returns true, the caller must return. The test may then use any port and set environment variables.
func RerunIsolated(t *testing.T) bool {
	t.Helper()
	if !isolatetest.IsChildProcess() {
		t.Parallel()
	}
	return isolatetest.RerunInNetworkNamespace(t)
}

// NoError stops the test if err is not nil.
func NoError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// ParseJSON decodes text, which must be valid.
func ParseJSON(t testing.TB, text []byte, into any) {
	t.Helper()
	if err := json.Unmarshal(text, into); err != nil {
		t.Fatalf("%v in %s", err, text)
	}
}

// Object is a JSON object.
type Object = map[string]any

// Await polls the function ok until it returns true.
func Await(t *testing.T, what string, ok func() bool) {
	t.Helper()
	AwaitFor(t, Timeout, what, ok)
}

// AwaitFor is like Await with a custom timeout.
func AwaitFor(t *testing.T, most time.Duration, what string, ok func() bool) {
	t.Helper()
	if err := testbed.AwaitFor(t.Context(), most, what, ok); err != nil {
		t.Fatal(err)
	}
}

// AttemptTimeout is the timeout for a request that will be retried or is expected to fail.
const AttemptTimeout = 2 * time.Second

// Retry repeats a request until it succeeds, because a change takes a moment to reach all nodes.
func Retry[T any](t *testing.T, what string, request func() (T, error)) (r T, err error) {
	timeout := testbed.Await(t.Context(), what, func() bool {
		r, err = request()
		return err == nil
	})
	return r, errors.Join(timeout, err)
}
