package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/monitoring/events"
)

const (
	recentEvents = 20               // how many events the command prints before it follows, if it has no flags
	pollMargin   = 15 * time.Second // how late the response to a long poll may be
)

var errNoHistory = errors.New("the node or the leader runs a release that has no history of events: " +
	"upgrade them, or use --raw or `muster cluster audit`")

// eventOptions are the flags of `muster cluster events`.
type eventOptions struct {
	since, until          cli.TimeValue
	subject, user, search string
	limit                 uint
	follow, raw           bool
}

func eventsCommand() *cobra.Command {
	var o eventOptions
	c := cli.QueryCommand("events", "Show what happened and who changed what", o.run)
	c.Long = `Shows the cluster's history: changes with their authors, the results of deployments and job runs,
failed instances, frameworks, outages of nodes, and changes of the members, the voters and the leader. A user in a group
sees only that group's events.

Without flags, the command prints the latest 20 events and follows new ones. With a flag that selects events, it lists
them and exits, unless --follow is given. Following continues through a change of leader, and skips no stored event.

With --raw, it instead streams each change of an agent, framework, task or node, without a history. Callers who may
manage the cluster also see join token events and each step of a CA rotation. Changes during a broken connection are not
shown. With -o json, each line is an operator API event or has one of the types NODE_ADDED, NODE_UPDATED, NODE_REMOVED,
LEADER_CHANGED, TOKEN_ADDED, TOKEN_USED, TOKEN_REVOKED, TOKEN_EXPIRED and AUTHORITY_CHANGED. -o json without another of
this command's flags implies --raw.`
	c.Example = `  muster cluster events
  muster cluster events --subject /shop/web --since 24h
  muster cluster events --user alice --search drain
  muster cluster events --follow -o json`

	f := c.Flags()
	f.Var(&o.since, "since", "skip events older than a duration such as 10m, or than an RFC 3339 time")
	f.Var(&o.until, "until", "skip events after this time")
	f.StringVar(&o.subject, "subject", "", "list only the events of this service, job, project, group or node")
	f.StringVar(&o.user, "user", "", "list only this user's changes")
	f.StringVar(&o.search, "search", "", "list only the events that contain all these words")
	f.UintVarP(&o.limit, "limit", "n", 100, "maximum number of past events; 0 means all")
	f.BoolVarP(&o.follow, "follow", "f", false, "keep printing new events")
	f.BoolVar(&o.raw, "raw", false, "stream each change of state instead, including those of tasks")
	return c
}

func (o *eventOptions) run(c *cobra.Command, nodes *client.Client) error {
	flags := []string{"since", "until", "subject", "user", "search", "limit", "follow"}
	hasFlags := slices.ContainsFunc(flags, c.Flags().Changed)
	switch {
	case o.raw && hasFlags:
		return errors.New("--raw cannot be combined with --follow or with flags that select events")
	case o.follow && !o.until.Time.IsZero():
		return errors.New("--follow cannot be combined with --until")
	case o.raw, !hasFlags && output.WantsJSON(c):
		return printRawEvents(c, nodes)
	case !hasFlags:
		o.follow = true
		o.limit = recentEvents
	}

	var page events.Page
	query := o.query()
	err := nodes.GetJSON(c.Context(), events.Path+"?"+query.Encode(), &page)
	if !hasFlags && (cli.HasStatus(err, http.StatusNotFound) || cli.HasStatus(err, http.StatusForbidden)) {
		// 0.7.0 has no history, and ACLs can hide it. The raw stream is filtered instead.
		output.Notef(c, "The history is not available, so this is the stream of --raw: %v", err)
		return printRawEvents(c, nodes)
	}
	if cli.HasStatus(err, http.StatusNotFound) { // 0.7.0
		return errNoHistory
	}
	if err != nil {
		return fmt.Errorf("failed to read the events: %w", err)
	}
	if o.follow {
		return followEvents(c, nodes, query, page)
	}
	return showEvents(c, page)
}

func (o *eventOptions) query() url.Values {
	q := url.Values{"limit": {strconv.FormatUint(uint64(o.limit), 10)}}
	for name, text := range map[string]string{"subject": o.subject, "user": o.user, "search": o.search} {
		if text != "" {
			q.Set(name, text)
		}
	}
	for name, t := range map[string]time.Time{"since": o.since.Time, "until": o.until.Time} {
		if !t.IsZero() {
			q.Set(name, t.UTC().Format(time.RFC3339Nano))
		}
	}
	return q
}

func showEvents(c *cobra.Command, page events.Page) error {
	if omitted := page.Matched - len(page.Events); omitted > 0 {
		defer output.Notef(c, "Omitted %s. Use --limit to see more.", output.Count(omitted, "older event"))
	}
	return output.Show(c, page.Events, func(out *output.Printer) {
		var rows [][]string
		for _, e := range page.Events {
			rows = append(rows, eventCells(e))
		}
		out.Table([]string{"TIME", "USER", "SUBJECT", "EVENT"}, rows)
	})
}

func eventCells(e events.Event) []string {
	subject := strings.TrimSpace(string(e.Kind) + " " + e.Subject)
	return []string{e.Time.Local().Format(time.DateTime), cmp.Or(e.User, "-"), subject, e.Message}
}

// followEvents prints a page, and then the events that are stored after it, until the user interrupts the command.
func followEvents(c *cobra.Command, nodes *client.Client, query url.Values, page events.Page) error {
	if err := printEventLines(c, page.Events); err != nil {
		return err
	}
	query.Del("limit")
	query.Set("after", page.Cursor)
	wait := cli.Wait{Interval: 200 * time.Millisecond, MaxOutage: cli.Forever}
	err := wait.Await(c.Context(), func() (bool, error) {
		ctx, cancel := context.WithTimeoutCause(c.Context(), events.MaxWait+pollMargin, client.ErrSilent)
		defer cancel()
		var next events.Page
		if err := nodes.GetJSON(ctx, events.Path+"?"+query.Encode(), &next); err != nil {
			return false, fmt.Errorf("failed to follow the events: %w", err)
		}
		query.Set("after", next.Cursor)
		return false, printEventLines(c, next.Events)
	})
	if c.Context().Err() != nil {
		return nil
	}
	return err
}

func printEventLines(c *cobra.Command, list []events.Event) error {
	out := &output.Printer{W: c.OutOrStdout()}
	for _, e := range list {
		if !output.WantsJSON(c) {
			cells := eventCells(e)
			out.Line("%s  %-12s  %-24s  %s", cells[0], cells[1], cells[2], cells[3])
		} else if err := output.WriteJSON(out.W, e, ""); err != nil {
			return err
		}
	}
	return out.Err
}
