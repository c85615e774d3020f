package runc_test

import (
	"strings"
	"syscall"
	"testing"

	"muster/offers/mesos"
)

func TestSignalReachesCommandThatChangedItsUser(t *testing.T) {
	// The init process adopts the first sleep, which must not be mistaken for the command.
	const line = `(setsid sleep 1000 &); exec setpriv --reuid 65534 sh -c '
		trap "exit 5" TERM; grep CapBnd /proc/self/status; sleep 1000 & while :; do wait; done'`
	for name, c := range map[string]struct{ debug, asInit, all bool }{
		"command":              {},
		"all processes":        {all: true},
		"debug container":      {debug: true},
		"PID 1":                {asInit: true},
		"PID 1, all processes": {asInit: true, all: true},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t)
			spec := b.with(&mesos.LinuxInfo{EffectiveCapabilities: caps(mesos.CapabilityInfo_SETUID)}, line)
			spec.RunAsInit = c.asInit
			b.start(spec)
			if c.debug {
				spec = b.debug(spec, line)
				b.start(spec)
			}
			eventually(t, "the trap to be set", func() bool { return b.output(spec) != "" })
			if out := b.output(spec); !strings.Contains(out, "0000000000000080") {
				t.Fatalf("got %q, want only CAP_SETUID", out)
			}
			if err := b.Signal(spec.ID, int(syscall.SIGTERM), c.all); err != nil {
				t.Fatal(err)
			}
			if exit := b.wait(spec); exit.Code != 5 {
				t.Errorf("got %+v, want the handler's exit code 5", exit)
			}
		})
	}
}
