package regress

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// repository creates a commit whose muster binary measures 1 and whose sources measure 2. In the working tree they
// measure 3 and 4.
const repository = `git init -q
cat >bench <<'END'
#!/bin/sh
[ "$1" != -muster-only ] || shift
case $5 in
binary) echo "[{\"unit\": \"s\", \"value\": $(cat "$2")}]" ;;
sources) echo "[{\"unit\": \"s\", \"value\": $(cat code)}]" ;;
gc) echo "[{\"unit\": \"$GOGC\", \"value\": 5}]" ;;
skipped) echo [] ;;
*) echo no row matches >&2; exit 1 ;;
esac >"$4"
END
printf '#!/bin/sh\ncp bench bin/\n' >go
chmod +x bench go
printf 'build:\n\techo 1 >bin/muster\n' >Makefile
echo 2 >code
git add .
git -c user.name=test -c user.email=test@example.org commit -qm earlier
echo 3 >muster
echo 4 >code`

func TestEarlierReleaseNeverMeasuresCurrentCode(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	if out, err := exec.Command("sh", "-ec", repository).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	t.Setenv("PATH", dir+":/usr/bin:/bin")
	binary, sources := Row{Name: "binary", Unit: "s", BinaryOnly: true}, Row{Name: "sources", Unit: "s"}
	for _, c := range []struct {
		release string
		row     Row
		want    string
	}{
		{"HEAD", binary, "1 <nil>"},
		{"HEAD", sources, "2 <nil>"},
		{"HEAD", Row{Name: "sources", Unit: "ms"}, `the unit is "s"`},
		{"HEAD", Row{Name: "gc", Unit: "off", WithoutGC: true}, "5 <nil>"},
		{"HEAD", Row{Name: "skipped"}, "was skipped"},
		{"HEAD", Row{Name: "new"}, "no row matches"},
		{"muster", binary, "3 <nil>"},
		{"muster", sources, "compare with a commit"},
		{"last", binary, "neither a file nor a commit"},
	} {
		var value float64
		v, err := Earlier(t.Context(), c.release, filepath.Join(dir, "bench"))
		if err == nil {
			value, err = v.Measure(t.Context(), c.row)
		}
		if got := fmt.Sprint(value, err); !strings.Contains(got, c.want) {
			t.Errorf("%s, %+v: got %s, want %s", c.release, c.row, got, c.want)
		}
	}
}
