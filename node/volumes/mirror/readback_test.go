package mirror

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"muster/node/volumes/tree"
)

func TestWrittenBlocksAreReadBack(t *testing.T) {
	file := func(name string) change {
		e := tree.Entry{
			Path: name, Mode: unix.S_IFREG | 0o600, UID: uint32(os.Getuid()), GID: uint32(os.Getgid()), Size: 1 << 30,
		}
		return change{kind: makeFrame, entry: &e}
	}
	write := func(block int64) change {
		return change{kind: writeFrame, extent: extent{block * blockSize, 4}, data: []byte("data")}
	}
	var many []change
	for n := range int64(maxUnreadExtents) {
		many = append(many, write(n+1))
	}
	for _, first := range []change{write(0), {kind: zeroFrame, extent: extent{0, blockSize}}} {
		for _, later := range [][]change{{file("g")}, {{kind: removeFrame, payload: []byte("g")}}, many} {
			for _, want := range []error{nil, ErrMismatch} {
				to := t.TempDir()
				a := newApplier(&Replica{Root: openDir(t, to), Admit: admitAll, CheckSpace: unlimited})
				check(t, errors.Join(a.apply(file("f")), a.apply(first)))
				var err error
				if want != nil {
					_, err = a.content.WriteAt([]byte("!"), 1)
				}
				for _, c := range later {
					if err == nil {
						err = a.apply(c)
					}
				}
				if a.close(); !errors.Is(err, want) {
					t.Errorf("%c before %c: got the error %v, want %v", first.kind, later[0].kind, err, want)
				}
			}
		}
	}
}

func TestJournalIsAppliedAgainIfItsBlocksAreNotReadBack(t *testing.T) {
	from, to := memoryDir(t), memoryDir(t)
	s := newStandby(t, from, to)
	s.pass()
	check(t, os.WriteFile(from+"/f", bytes.Repeat([]byte{1}, chunkSize), 0o600))
	journal, err := s.record(func() {})
	check(t, err)
	s.replicas[0].CheckSpace = func(int64) error {
		if info, err := os.Stat(to + "/f"); err != nil || info.Size() == 0 {
			return nil // the file has not been created yet
		}
		return errors.Join(os.Truncate(to+"/f", 1), os.Truncate(to+"/f", chunkSize))
	}
	if err := s.apply(journal, 0, func(int64) error { return errInjected }); !errors.Is(err, ErrMismatch) {
		t.Errorf("got %v, want %v before the checkpoint", err, ErrMismatch)
	}
	s.replicas[0].CheckSpace = unlimited
	check(t, s.apply(journal, 0, unlimited))
	s.expectEqual(from, to)
}
