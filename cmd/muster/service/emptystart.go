package service

import (
	"context"
	"encoding/json"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/frameworks/app"
	"muster/node/frameworks/services/marathon"
)

// outline has the fields of a service or group that decide whether backups may exist.
type outline struct {
	ID                 string
	Backup             *app.Backup
	Apps, Pods, Groups []outline
}

// backedUpServices returns the services with scheduled backups, with absolute IDs.
func backedUpServices(list []outline, group string) (found []outline) {
	for _, o := range list {
		if o.ID = app.Path(o.ID, group); o.Backup != nil {
			found = append(found, o)
		}
		members := slices.Concat(o.Apps, o.Pods, o.Groups)
		found = append(found, backedUpServices(members, strings.TrimSuffix(o.ID, "/")+"/")...)
	}
	return found
}

const backupLookupTimeout = 5 * time.Second

// noteExistingBackups warns about each service that has backups but no volumes, as in a rebuilt cluster. It is best
// effort: invalid definitions are reported by the deployment, and unreadable locations by the first backup.
func noteExistingBackups(c *cobra.Command, nodes *client.Client, definitions []any) {
	var list []outline
	if text, err := json.Marshal(definitions); err != nil || json.Unmarshal(text, &list) != nil {
		return
	}
	ctx, cancel := context.WithTimeout(c.Context(), backupLookupTimeout)
	defer cancel()
	for _, s := range backedUpServices(list, "/") {
		if volumes, err := getVolumes(c, nodes, s.ID); err != nil || len(volumes) > 0 {
			continue
		}
		var stored marathon.StoredBackups
		query := url.Values{"service": {s.ID}, "from": {s.Backup.To}, "secret": {s.Backup.Secret}}
		if nodes.GetJSON(ctx, "/v2/backups/stored?"+query.Encode(), &stored) == nil && len(stored.Backups) > 0 {
			output.Notef(c, "%s has no volumes, but %s has %s of it. To use that data, run "+
				"`muster volume restore %[1]s`.", s.ID, s.Backup.To, output.Count(len(stored.Backups), "backup"))
		}
	}
}
