package checkpoint

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"muster/isolate/fsuser"
	"muster/isolate/isolatetest"
	"muster/offers/mesos"
	"muster/offers/mesos/agent"
)

var update = flag.Bool("update", false, "regenerate testdata/v1.journal")

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// running opens a journal and runs it until the returned function is called.
func running(t *testing.T, cfg Config) (j *Journal, s *State, stop func() error) {
	t.Helper()
	j, s, err := Open(cfg, nil)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- j.Run(ctx) }()
	return j, s, sync.OnceValue(func() error { cancel(); return <-ended })
}

// read opens the journal in dir, closes it again and returns its state.
func read(t *testing.T, dir string) *State {
	t.Helper()
	j, s, err := Open(Config{Dir: dir}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := j.Close(); err != nil {
		t.Fatal(err)
	}
	return s
}

// put appends records and waits until they are on disk.
func put(t *testing.T, j *Journal, records ...*Record) {
	t.Helper()
	done := make(chan error, 1)
	j.Append(func(err error) { done <- err }, records...)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

func fid(id string) *mesos.FrameworkID { return &mesos.FrameworkID{Value: &id} }
func tid(id string) *mesos.TaskID      { return &mesos.TaskID{Value: &id} }

func frameworkRecord(id string) *Record {
	return &Record{Record: &Record_Framework{&mesos.FrameworkInfo{User: new("u"), Name: new("n"), Id: fid(id)}}}
}

func launchRecord(f, task string) *Record {
	return &Record{Record: &Record_Launch{&Launch{
		FrameworkId: fid(f), ContainerId: new("c-" + task), Directory: new("/d/" + task), User: new("u"), TimeNanoseconds: proto.Int64(5),
		Task: &mesos.TaskInfo{Name: new(task), TaskId: tid(task), AgentId: &mesos.AgentID{Value: new("S0")}, Data: []byte("data")},
	}}}
}

func updateRecord(f, task, uuid string, state mesos.TaskState) *Record {
	return &Record{Record: &Record_Update{&Update{FrameworkId: fid(f), Status: &mesos.TaskStatus{TaskId: tid(task), State: state.Enum(), Uuid: []byte(uuid)}}}}
}

func ackRecord(f, task, uuid string) *Record {
	return &Record{Record: &Record_Acknowledged{&Acknowledged{FrameworkId: fid(f), TaskId: tid(task), Uuid: []byte(uuid)}}}
}

// sample returns example journal records for an agent, its frameworks and their tasks.
func sample() []*Record {
	return []*Record{
		{Record: &Record_Agent{&Agent{AgentId: &mesos.AgentID{Value: new("S0")}, Term: proto.Uint64(7), BootId: new("boot")}}},
		frameworkRecord("f"), launchRecord("f", "running"), launchRecord("f", "done"), launchRecord("f", "forgotten"),
		updateRecord("f", "running", "u1", mesos.TaskState_TASK_STARTING), updateRecord("f", "running", "u2", mesos.TaskState_TASK_RUNNING),
		ackRecord("f", "running", "u1"), ackRecord("f", "running", "another"),
		{Record: &Record_Kill{&Kill{FrameworkId: fid("f"), TaskId: tid("running"), TimeNanoseconds: proto.Int64(9), GraceNanoseconds: proto.Int64(3e9), CompletionTime: new(true)}}},
		updateRecord("f", "done", "u3", mesos.TaskState_TASK_FINISHED), ackRecord("f", "done", "u3"),
		{Record: &Record_Forget{&Forget{FrameworkId: fid("f"), TaskId: tid("forgotten")}}},
		frameworkRecord("g"), launchRecord("g", "other"),
		{Record: &Record_Shutdown{&Shutdown{FrameworkId: fid("g")}}},
	}
}

func checkSample(t *testing.T, s *State) {
	t.Helper()
	if s.Agent.GetAgentId().GetValue() != "S0" || s.Agent.GetTerm() != 7 || s.Agent.GetBootId() != "boot" {
		t.Errorf("replayed agent = %v, want ID S0, term 7 and boot ID \"boot\"", s.Agent)
	}
	r := s.Tasks[Key{"f", "running"}]
	if len(s.Tasks) != 2 || r == nil || r.State() != mesos.TaskState_TASK_RUNNING || r.Acked != 1 || r.Kill.GetGraceNanoseconds() != 3e9 ||
		!r.Kill.GetCompletionTime() || r.Launch.GetContainerId() != "c-running" || string(r.Launch.GetTask().GetData()) != "data" {
		t.Errorf("replayed tasks %v with running task %+v, want the two sample tasks with their launch, kill and "+
			"acknowledgement", s.Tasks, r)
	}
	if len(s.Completed) != 2 || s.Completed[0].State() != mesos.TaskState_TASK_FINISHED {
		t.Errorf("replayed completed tasks = %v, want two, the first in TASK_FINISHED", s.Completed)
	}
	if len(s.Frameworks) != 2 || s.Frameworks["f"].Shutdown || !s.Frameworks["g"].Shutdown || s.Frameworks["g"].Info.GetName() != "n" {
		t.Errorf("replayed frameworks = %v, want \"f\" active and \"g\" shut down", s.Frameworks)
	}
	if sorted := s.SortedTasks(); len(sorted) != 2 || sorted[0] != r {
		t.Errorf("Sorted() = %v, want two tasks with the running task first", sorted)
	}
}

func TestAppendedRecordsAreReplayed(t *testing.T) {
	dir := t.TempDir()
	j, _, stop := running(t, Config{Dir: dir})
	put(t, j, sample()...)
	if err := stop(); err != nil {
		t.Fatal(err)
	}
	s := read(t, dir)
	checkSample(t, s)
	checkSample(t, s.Clone())
	again := NewState(200)
	for _, r := range s.Records() {
		again.Apply(r)
	}
	checkSample(t, again)
}

func TestAPIContainersAreReplayed(t *testing.T) {
	id := func(chain ...string) (id *mesos.ContainerID) {
		for _, v := range chain {
			id = id.Nested(v)
		}
		return id
	}
	launched := func(chain ...string) *Record {
		return &Record{Record: &Record_Container{&Container{ContainerId: id(chain...)}}}
	}
	s := NewState(200)
	for _, r := range []*Record{
		launched("a", "b"), launched("a", "b", "c"), launched("a", "bc"), launched("ab"), launched("x"), launched("x", "y"), launched("x"),
		{Record: &Record_ContainerEnded{&ContainerEnded{ContainerId: id("ab"), Termination: &agent.Response_WaitContainer{ExitStatus: proto.Int32(9)}}}},
		{Record: &Record_ContainerRemoved{&ContainerRemoved{ContainerId: id("a", "b")}}},
		{Record: &Record_ContainerRemoved{&ContainerRemoved{ContainerId: id("x")}}},
	} {
		s.Apply(r)
	}
	again := NewState(200)
	for _, r := range s.Records() {
		again.Apply(r)
	}
	for _, s := range []*State{s, s.Clone(), again} {
		if len(s.Containers) != 2 || s.Containers[0].Launch.GetContainerId().Path() != "a.bc" || s.Containers[0].Exit != nil || s.Containers[1].Exit.GetExitStatus() != 9 {
			t.Fatalf("replayed containers = %+v, want \"a.bc\" running and a second one with exit status 9",
				s.Containers)
		}
	}
}

func TestLingeringContainersAreReplayed(t *testing.T) {
	lingering := func(id string, resources ...*mesos.Resource) *Record {
		return &Record{Record: &Record_Lingering{&Lingering{ContainerId: &id, Resources: resources}}}
	}
	has := &mesos.Resource{Name: new("cpus")}
	s := NewState(200)
	for _, r := range []*Record{lingering("stuck", has), lingering("gone", has), lingering("gone")} {
		s.Apply(r)
	}
	again := NewState(200)
	for _, r := range s.Records() {
		again.Apply(r)
	}
	for _, s := range []*State{s, s.Clone(), again} {
		if len(s.Lingering) != 1 || len(s.Lingering["stuck"].GetResources()) != 1 {
			t.Errorf("replayed lingering containers = %v, want only \"stuck\" with one resource", s.Lingering)
		}
	}
}

// TestJournalOfAnOlderVersionIsRead guards against incompatible changes to the file format. Never regenerate the golden
// file; add another golden file instead.
func TestJournalOfAnOlderVersionIsRead(t *testing.T) {
	golden := filepath.Join("testdata", "v1.journal")
	if *update {
		b := []byte(magic)
		for _, r := range sample() {
			var err error
			if b, err = appendFrame(b, r); err != nil {
				t.Fatal(err)
			}
		}
		if err := os.WriteFile(golden, b, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	b, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "journal"), b, 0o600); err != nil {
		t.Fatal(err)
	}
	checkSample(t, read(t, dir))
}

func TestUnknownRecordsAreSkipped(t *testing.T) {
	var unknown Record
	if err := proto.Unmarshal(protowire.AppendBytes(protowire.AppendTag(nil, 99, protowire.BytesType), []byte("new")), &unknown); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	j, _, stop := running(t, Config{Dir: dir})
	put(t, j, &unknown)
	put(t, j, sample()...)
	if err := stop(); err != nil {
		t.Fatal(err)
	}
	checkSample(t, read(t, dir))
}

func TestTornWriteIsTruncated(t *testing.T) {
	dir := t.TempDir()
	j, _, stop := running(t, Config{Dir: dir})
	put(t, j, sample()...)
	if err := stop(); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "journal")
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	next, err := appendFrame(nil, updateRecord("f", "running", "u4", mesos.TaskState_TASK_LOST))
	if err != nil {
		t.Fatal(err)
	}
	for cut := 1; cut < len(next); cut++ {
		if err := os.WriteFile(path, append(bytes.Clone(whole), next[:cut]...), 0o600); err != nil {
			t.Fatal(err)
		}
		checkSample(t, read(t, dir))
		torn, err := os.ReadFile(path + ".torn")
		if err != nil || !bytes.Equal(torn, next[:cut]) {
			t.Fatalf("the saved copy of the torn record is %q (error %v), want %q", torn, err, next[:cut])
		}
	}
	j, _, stop = running(t, Config{Dir: dir})
	put(t, j, ackRecord("f", "running", "u2"))
	if err := stop(); err != nil {
		t.Fatal(err)
	}
	if s := read(t, dir); s.Tasks[Key{"f", "running"}].Acked != 2 {
		t.Error("a record written after the truncation was lost")
	}
}

func TestOpenRejectsCorruptJournal(t *testing.T) {
	for name, content := range map[string][]byte{
		"not ours": []byte("something else"),
		"a damaged record far from the end": append(append([]byte(magic), bytes.Repeat([]byte{1}, headSize)...),
			make([]byte, maxTorn)...),
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "journal"), content, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, _, err := Open(Config{Dir: dir}, nil); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: Open() returned %v, want ErrCorrupt", name, err)
		}
	}
}

func TestOpenAcceptsPartialHeader(t *testing.T) {
	for size := range len(magic) {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "journal"), []byte(magic[:size]), 0o600); err != nil {
			t.Fatal(err)
		}
		read(t, dir)
	}
}

func TestSecondOpenFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		j, _, err := Open(Config{Dir: dir}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := Open(Config{Dir: dir}, nil); err == nil || !strings.Contains(err.Error(), "in use") {
			t.Errorf("second Open: got %v, want an in-use error", err)
		}
		time.AfterFunc(lockTimeout/2, func() {
			if err := j.Close(); err != nil {
				t.Error(err)
			}
		})
		read(t, dir) // blocks until the first journal is closed
	})
}

func TestManyRecordsShareAnFsync(t *testing.T) {
	var f *faultyFile
	j, _, stop := running(t, Config{Dir: t.TempDir(), Wrap: func(inner File) File { f = &faultyFile{File: inner}; return f }})
	var wait sync.WaitGroup
	var order []int
	for i := range 1000 {
		wait.Add(1)
		j.Append(func(err error) {
			order = append(order, i)
			wait.Done()
		}, launchRecord("f", fmt.Sprint(i)))
	}
	wait.Wait()
	if err := stop(); err != nil {
		t.Fatal(err)
	}
	if f.syncs > 500 {
		t.Errorf("writing 1000 records took %d fsyncs, want at most 500", f.syncs)
	}
	for i, n := range order {
		if i != n {
			t.Fatalf("record %d completed at position %d, want records to complete in order", n, i)
		}
	}
}

// The test makes syncing the directory fail after a compaction, as it would if the process ran out of file descriptors.
func TestWritesWaitForDirectorySyncAfterCompaction(t *testing.T) {
	isolatetest.Need(t, unix.CAP_CHOWN, unix.CAP_SETUID, unix.CAP_SETGID)
	dir := t.TempDir()
	j, _, err := Open(Config{Dir: dir}, nil)
	if err != nil {
		t.Fatal(err)
	}
	large := launchRecord("f", "old")
	large.GetLaunch().Task.Data = make([]byte, maxRecord/2)
	entries := []entry{{records: sample()}}
	for range 3 { // duplicate launches are dropped by the compaction
		entries = append(entries, entry{records: []*Record{large}})
	}
	// With write but not read permission, a user can create and rename files in a directory, but cannot open the
	// directory.
	above := filepath.Dir(dir)
	if err := errors.Join(os.Chmod(above, 0o711), os.Chown(dir, 65534, 65534), os.Chmod(dir, 0o300)); err != nil {
		t.Fatal(err)
	}
	late := entry{records: []*Record{launchRecord("f", "late")}}
	err = fsuser.Nobody.Do(func() error {
		if left := j.write(entries); len(left) > 0 {
			return fmt.Errorf("write() left %d records unwritten, want 0", len(left))
		}
		if left := j.write([]entry{late}); len(left) != 1 {
			return errors.New("the journal accepted a record before its directory was synced, want the write deferred")
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
	if left := j.write([]entry{late}); len(left) > 0 {
		t.Error("the journal rejected a record after directory syncs recovered, want it written")
	}
	if err := j.Close(); err != nil {
		t.Error(err)
	}
	if s := read(t, dir); s.Tasks[Key{"f", "late"}] == nil {
		t.Error("a record written after compaction is missing from the replayed state")
	}
}

func TestJournalIsCompacted(t *testing.T) {
	dir := t.TempDir()
	j, _, stop := running(t, Config{Dir: dir, MaxCompleted: 1})
	put(t, j, sample()...)
	big := bytes.Repeat([]byte("x"), 100<<10)
	for i := range 100 {
		name := fmt.Sprint("t", i)
		l := launchRecord("f", name)
		l.GetLaunch().Task.Data = big
		put(t, j, l, updateRecord("f", name, "u", mesos.TaskState_TASK_FAILED), ackRecord("f", name, "u"))
	}
	put(t, j, launchRecord("f", "last"))
	if err := stop(); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(filepath.Join(dir, "journal"))
	if err != nil || info.Size() > 6<<20 {
		t.Errorf("the journal has %d bytes after compaction (error %v), want at most 6 MiB", info.Size(), err)
	}
	s := read(t, dir)
	if s.Tasks[Key{"f", "running"}].Acked != 1 || s.Tasks[Key{"f", "last"}] == nil || s.Frameworks["f"].Info == nil || !s.Frameworks["g"].Shutdown {
		t.Errorf("the state after compaction is %+v, want it to contain all tasks and frameworks", s)
	}
}

// faultyFile is a File with injectable errors.
type faultyFile struct {
	File
	mu      sync.Mutex
	write   error // if set, a write stores half of its data and fails
	reserve error
	syncs   int
}

func (f *faultyFile) set(write, reserve error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.write, f.reserve = write, reserve
}

func (f *faultyFile) get() (write, reserve error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.write, f.reserve
}

func (f *faultyFile) Write(b []byte) (int, error) {
	if err, _ := f.get(); err != nil {
		n, _ := f.File.Write(b[:len(b)/2])
		return n, err
	}
	return f.File.Write(b)
}

func (f *faultyFile) Reserve(size int64) error {
	if _, err := f.get(); err != nil {
		return err
	}
	return f.File.Reserve(size)
}

func (f *faultyFile) Sync() error {
	f.syncs++
	return f.File.Sync()
}

func TestFailedWriteIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		var f *faultyFile
		j, _, stop := running(t, Config{Dir: dir, Wrap: func(inner File) File { f = &faultyFile{File: inner}; return f }})
		put(t, j, frameworkRecord("f"), launchRecord("f", "t"))
		f.set(syscall.ENOSPC, nil)
		var tried, appended error
		done := false
		j.Append(func(err error) { appended, done = err, true }, updateRecord("f", "t", "u", mesos.TaskState_TASK_FINISHED))
		j.TryAppend(func(err error) { tried = err }, launchRecord("f", "other"))
		synctest.Wait()
		if !errors.Is(tried, syscall.ENOSPC) || done {
			t.Errorf("on a full disk, Try() returned %v and Append() completed = %t; want ENOSPC and false",
				tried, done)
		}
		f.set(nil, nil)
		synctest.Sleep(2 * time.Second)
		if !done || appended != nil {
			t.Errorf("after the disk recovered, Append() completed = %t with error %v; want true and nil",
				done, appended)
		}
		if err := stop(); err != nil {
			t.Fatal(err)
		}
		s := read(t, dir)
		if len(s.Tasks) != 1 || s.Tasks[Key{"f", "t"}].State() != mesos.TaskState_TASK_FINISHED {
			t.Errorf("replayed tasks = %v, want one task in TASK_FINISHED", s.Tasks)
		}
	})
}

func TestOnlyAppendUsesReservedSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		var f *faultyFile
		j, _, stop := running(t, Config{Dir: dir, Wrap: func(inner File) File {
			f = &faultyFile{File: inner}
			f.set(nil, syscall.ENOSPC)
			return f
		}})
		var tried error
		j.TryAppend(func(err error) { tried = err }, launchRecord("f", "other"))
		put(t, j, frameworkRecord("f"), launchRecord("f", "t"))
		if err := stop(); err != nil {
			t.Fatal(err)
		}
		if !errors.Is(tried, syscall.ENOSPC) {
			t.Errorf("Try() on a full disk returned %v, want ENOSPC", tried)
		}
		if s := read(t, dir); len(s.Tasks) != 1 {
			t.Errorf("replayed tasks = %v, want exactly one", s.Tasks)
		}
	})
}

// If a daemon is killed while the disk is full, the journal's preallocated space must still be there after the restart.
func TestReservedSpaceSurvivesRestart(t *testing.T) {
	dir := t.TempDir()
	taken := func() int64 {
		t.Helper()
		info, err := os.Stat(filepath.Join(dir, "journal"))
		if err != nil {
			t.Fatal(err)
		}
		return info.Sys().(*syscall.Stat_t).Blocks * 512
	}
	j, _, stop := running(t, Config{Dir: dir})
	put(t, j, frameworkRecord("f"))
	before := taken()
	if err := stop(); err != nil {
		t.Fatal(err)
	}
	j, _, err := Open(Config{Dir: dir}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer j.Close()
	if after := taken(); before < reserve || after < before {
		t.Errorf("reserved disk space is %d bytes before the restart and %d after, want at least %d and no decrease",
			before, after, reserve)
	}
}

func TestOversizedRecordDoesNotFailOthers(t *testing.T) {
	j, _, stop := running(t, Config{Dir: t.TempDir()})
	large := launchRecord("f", "large")
	large.GetLaunch().Task.Data = make([]byte, maxRecord+1)
	done := make(chan error, 1)
	j.TryAppend(func(err error) { done <- err }, large)
	put(t, j, launchRecord("f", "small"))
	if err := <-done; err == nil {
		t.Error("appending an oversized record succeeded, want an error")
	}
	if err := stop(); err != nil {
		t.Fatal(err)
	}
}

func TestAppendAfterCloseFails(t *testing.T) {
	j, _, stop := running(t, Config{Dir: t.TempDir()})
	if err := stop(); err != nil {
		t.Fatal(err)
	}
	var got error
	j.Append(func(err error) { got = err }, frameworkRecord("f"))
	if !errors.Is(got, ErrClosed) {
		t.Errorf("Append() after Close() returned %v, want ErrClosed", got)
	}
}

func FuzzReplay(f *testing.F) {
	b := []byte(magic)
	for _, r := range sample() {
		var err error
		if b, err = appendFrame(b, r); err != nil {
			f.Fatal(err)
		}
	}
	f.Add(b)
	f.Add([]byte(magic))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		s := NewState(3)
		good, err := replay(b, s)
		if err != nil {
			return
		}
		again := NewState(3)
		if n, err := replay(b[:good], again); err != nil || n != good {
			t.Errorf("replaying the %d valid bytes consumed %d bytes (error %v), want all of them", good, n, err)
		}
		for _, r := range s.Records() {
			again.Apply(r)
		}
		s.Clone()
	})
}
