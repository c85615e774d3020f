package daemon

import (
	"strings"
	"testing"
)

func TestWhatALoaderHasWrittenIsNotForgotten(t *testing.T) {
	const smaps = `00400000-01a00000 r-xp 00000000 08:01 77 /usr/bin/muster
Rss:               22528 kB
Anonymous:             0 kB
VmFlags: rd ex mr mw me
01a00000-01b00000 r--p 01600000 08:01 77 /usr/bin/muster
Anonymous:             8 kB
01b00000-01c00000 rw-p 01700000 08:01 77 /usr/bin/muster
Anonymous:             0 kB
7f0000000000-7f0000100000 r--p 00000000 08:01 78 /usr/lib/libc.so.6
Anonymous:             0 kB
`
	if got := unwritten("/usr/bin/muster", strings.NewReader(smaps)); len(got) != 1 || got[0] != [2]uintptr{0x400000, 0x1a00000} {
		t.Errorf("%x", got)
	}
}
