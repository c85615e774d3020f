package instances

import (
	"slices"
	"sync"
	"time"

	"muster/cmd/muster/cli"
	"muster/node/client"
)

const (
	readInterval     = 200 * time.Millisecond
	instanceInterval = time.Second           // between checks for new instances
	intervalPerItem  = 10 * time.Millisecond // lengthens these intervals if there are many files or nodes
)

// logFollower runs a reader for each current file of a service.
type logFollower struct {
	*logPrinter
	readers sync.WaitGroup
	files   map[string]*followedFile // by path; nil for a file that needs no reader
	offline []string
}

// followedFile keeps its position, because its node may leave the selection and enter it again.
type followedFile struct {
	running sync.Mutex // held by the goroutine that uses reader
	reader  *logReader
	stop    chan struct{} // nil while the file is not followed
}

// followAll prints the output of current and future instances until the user interrupts it or the service is deleted.
func (p *logPrinter) followAll(s *selection, filter *cli.NodeFilter) error {
	f := &logFollower{logPrinter: p, files: map[string]*followedFile{}}
	defer f.readers.Wait()
	defer f.stopExcept(nil)
	for recovered := len(*s.app.Tasks) >= s.app.Instances; ; recovered = false {
		f.updateReaders(s)
		if last := p.lastFailureFiles(s); len(last) > 0 {
			if _, seen := f.files[last[0].path]; !seen { // the task ran too briefly to be listed
				for _, file := range last {
					f.files[file.path] = nil
				}
				if !recovered {
					p.warn(last[0].node, p.printLastFailure(s, last))
				}
			}
		}
		select {
		case <-p.cmd.Context().Done():
			return nil
		case <-time.After(max(instanceInterval, time.Duration(len(s.view.Nodes))*intervalPerItem)):
		}
		switch next, err := selectNodes(p.cmd, p.nodes, s.app.ID, filter); {
		case err == nil:
			s = next
		case !client.Temporary(err) && p.cmd.Context().Err() == nil:
			return ignoreNotFound(err)
		}
	}
}

func (f *logFollower) updateReaders(s *selection) {
	known := f.offline
	f.offline = s.offlineNodes()
	added := slices.DeleteFunc(slices.Clone(f.offline), func(name string) bool { return slices.Contains(known, name) })
	if len(added) > 0 {
		f.notef("warning: %s", describeOffline(added))
	}
	files, current := f.listFiles(s), map[string]bool{}
	interval := max(readInterval, time.Duration(len(files))*intervalPerItem)
	for _, file := range files {
		if file.staging || s.byAgent[file.agent].offline {
			continue
		}
		followed, seen := f.files[file.path]
		if !seen {
			f.noteFailure(file)
			followed = &followedFile{reader: f.newReader(s, file)}
			f.files[file.path] = followed
		}
		if current[file.path] = true; followed != nil && followed.stop == nil {
			stop := make(chan struct{})
			followed.stop = stop
			f.readers.Go(func() { f.followFile(followed, interval, stop) })
		}
	}
	f.stopExcept(current)
}

func (f *logFollower) stopExcept(current map[string]bool) {
	for path, file := range f.files {
		if file != nil && file.stop != nil && !current[path] {
			close(file.stop)
			file.stop = nil
		}
	}
}

// followFile polls a file, which a starting task may not have created yet. It reads once more after stop is closed.
func (p *logPrinter) followFile(f *followedFile, interval time.Duration, stop <-chan struct{}) {
	f.running.Lock()
	defer f.running.Unlock()
	for failing, last := false, false; ; {
		err := ignoreNotFound(p.readToEnd(f.reader))
		if !failing {
			p.warn(f.reader.node, err)
		}
		if failing = err != nil; last {
			p.warn(f.reader.node, f.reader.out.Flush())
			return
		}
		select {
		case <-stop:
			last = true
		case <-time.After(interval):
		}
	}
}

// warn reports a problem with one instance, which does not stop the others from being followed.
func (p *logPrinter) warn(node string, err error) {
	if err != nil && p.cmd.Context().Err() == nil {
		p.notef("warning: %s: %v", node, err)
	}
}
