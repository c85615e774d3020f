package problems

import (
	"strings"
	"testing"
)

func TestNearlyFullDiskNamesItsCulprit(t *testing.T) {
	var f findings
	f.checkReports(parse(t, `NODES, 'reports': {'b': {'low_disk_space': 97, 'disk_culprit': 'task web.1 has grown'}}`))
	if len(f) != 1 || !strings.HasSuffix(f[0].Cause, "caches; task web.1 has grown") {
		t.Errorf("got %+v, want one problem that names the task", f)
	}
}
