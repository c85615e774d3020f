package job

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/frameworks/jobs"
)

const concurrentDownloads = 32

func fetchCommand() *cobra.Command {
	var id string
	var follow bool
	fetch := func(c *cobra.Command, nodes *client.Client, args []string) error {
		f := &fetcher{cmd: c, pattern: path.Clean(args[1]), dir: args[2], fetched: map[int]bool{}, errs: itemErrors{}}
		if !jobs.IsResultPattern(f.pattern) {
			return fmt.Errorf("FILE: %q is not a relative path or pattern within the sandbox", args[1])
		}
		cli.LearnAddresses(c.Context())
		path, err := runPath(c, nodes, args[0], id, false)
		if err != nil {
			return err
		}
		r, err := watchRun(c, nodes, path, follow, f.fetchNew)
		if err != nil {
			return err
		}
		items := append([]int{}, slices.Sorted(maps.Keys(f.fetched))...)
		err = output.Result(c, map[string]any{"run": r.ID, "fetched": items},
			"fetched %s to %s (run %s: %s)", output.Count(len(items), "result"), f.dir, r.ID, describeItems(r.Items))
		return cmp.Or(err, f.errs.summary("files", nodes))
	}
	c := cli.ServiceCommand("fetch JOB FILE DIR", "Download the result files of a run's items", cobra.ExactArgs(3), fetch)
	c.Long = `Copies FILE from the sandbox ($MESOS_SANDBOX) of each successful item to DIR/ITEM/FILE. FILE can be a
directory, and its last element can have wildcards. Existing files are replaced.`
	c.Example = `  muster job fetch sweep result.csv results
  muster job fetch sweep 'out/*.png' results --follow`
	c.Flags().StringVar(&id, "run", "", "ID of the run (default: the latest)")
	c.Flags().BoolVarP(&follow, "follow", "f", false, "download each item when it succeeds, until the run ends")
	return c
}

type fetcher struct {
	cmd          *cobra.Command
	pattern, dir string

	mu      sync.Mutex
	fetched map[int]bool // by item
	errs    itemErrors
}

// fetchNew downloads the files of the successful items that it lacks. It repeats failed downloads when the run has ended.
func (f *fetcher) fetchNew(nodes *client.Client, r run) error {
	wanted := map[int]task{}
	for _, t := range r.Tasks {
		if t.Status == jobs.Success && !f.fetched[t.Item] && (f.errs[t.Item] == nil || hasEnded(r.Status)) {
			wanted[t.Item] = t
		}
	}
	all, shownAt := newSandboxes(f.cmd, nodes), time.Now()
	downloads, ctx := errgroup.WithContext(f.cmd.Context())
	downloads.SetLimit(concurrentDownloads)
	for item, t := range wanted {
		downloads.Go(func() error {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			err := f.fetchItem(ctx, all, t)
			if cli.Failover(ctx, err) {
				err = f.fetchItem(ctx, all, t)
			}
			if cli.IsNodeLost(err) { // all other items would fail too
				return err
			}

			f.mu.Lock()
			defer f.mu.Unlock()
			if err != nil {
				f.errs[item] = err
			} else {
				f.fetched[item] = true
				delete(f.errs, item)
			}
			if time.Since(shownAt) >= progressInterval {
				output.Notef(f.cmd, "fetched %d of %d", len(f.fetched), r.Items.Succeeded)
				shownAt = time.Now()
			}
			return context.Cause(f.cmd.Context())
		})
	}
	return downloads.Wait()
}

func (f *fetcher) fetchItem(ctx context.Context, all *sandboxes, t task) error {
	agent, sandbox, err := all.locate(t)
	if err != nil {
		return err
	}
	d := download{agent, sandbox, filepath.Join(f.dir, strconv.Itoa(t.Item))}
	return d.copyResults(ctx, t, f.pattern)
}

// download copies files from one sandbox to a local directory.
type download struct {
	agent          *client.Client
	sandbox, local string
}

// copyResults copies the files of a task that match a pattern. If there are none, the error says why.
func (d download) copyResults(ctx context.Context, t task, pattern string) error {
	if !strings.ContainsAny(pattern, `*?[\`) { // a single file needs no listing
		err := d.copyFile(ctx, pattern)
		if !cli.HasStatus(err, http.StatusBadRequest, http.StatusNotFound) { // a directory, or nothing
			return err
		}
	}

	matches, err := d.copyMatches(ctx, path.Dir(pattern), path.Base(pattern))
	if cli.HasStatus(err, http.StatusNotFound) {
		matches, err = 0, d.agent.GetJSON(ctx, "/files/browse?path="+url.QueryEscape(d.sandbox), new([]struct{}))
	}
	switch {
	case cli.HasStatus(err, http.StatusNotFound):
		return fmt.Errorf("%w: run the job again, and fetch its results with --follow", sandboxDeleted(t))
	case err == nil && matches == 0:
		return fmt.Errorf("%s is not in its sandbox on %s: write results to $MESOS_SANDBOX", pattern, t.Host)
	}
	return err
}

// copyMatches copies the files and directories in dir whose names match a pattern, and returns their number.
func (d download) copyMatches(ctx context.Context, dir, pattern string) (matches int, err error) {
	var entries []struct{ Path, Mode string }
	if err := d.agent.GetJSON(ctx, "/files/browse?path="+url.QueryEscape(path.Join(d.sandbox, dir)), &entries); err != nil {
		return 0, err
	}
	for _, e := range entries {
		name := path.Base(e.Path)
		switch matched, _ := path.Match(pattern, name); { // the command has validated the pattern
		case !matched:
			continue
		case !filepath.IsLocal(name) || name == ".":
			err = fmt.Errorf("cannot store a file with the name %q", name)
		case strings.HasPrefix(e.Mode, "d"):
			_, err = d.copyMatches(ctx, path.Join(dir, name), "*")
		default:
			err = d.copyFile(ctx, path.Join(dir, name))
		}
		if matches++; err != nil {
			break
		}
	}
	return matches, err
}

// copyFile replaces a local file only when its download is complete.
func (d download) copyFile(ctx context.Context, name string) error {
	body, err := d.agent.Download(ctx, "/files/download?path="+url.QueryEscape(path.Join(d.sandbox, name)))
	if err != nil {
		return err
	}
	defer body.Close()
	target := filepath.Join(d.local, filepath.FromSlash(name))
	if err := os.MkdirAll(filepath.Dir(target), 0o777); err != nil {
		return err
	}
	partial, err := os.Create(filepath.Join(filepath.Dir(target), ".muster-download"))
	if err != nil {
		return err
	}
	_, err = io.Copy(partial, body)
	if err := errors.Join(err, partial.Close()); err != nil {
		return errors.Join(err, os.Remove(partial.Name()))
	}
	return os.Rename(partial.Name(), target)
}
