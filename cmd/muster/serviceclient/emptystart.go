package serviceclient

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
	"muster/node/frameworks/definition"
	"muster/node/frameworks/services/marathon"
)

// outline has the fields of a service or group that decide whether it may start without its data.
type outline struct {
	ID                 string
	Backup             *definition.Backup
	Mode               string
	Apps, Pods, Groups []outline
}

// flattenOutlines returns all services and groups, with absolute IDs.
func flattenOutlines(list []outline, group string) (found []outline) {
	for _, o := range list {
		o.ID = definition.Path(o.ID, group)
		found = append(found, o)
		members := slices.Concat(o.Apps, o.Pods, o.Groups)
		found = append(found, flattenOutlines(members, strings.TrimSuffix(o.ID, "/")+"/")...)
	}
	return found
}

// outlinesOf returns nil for invalid definitions, which the deployment reports.
func outlinesOf(definitions []any) []outline {
	var list []outline
	if text, err := json.Marshal(definitions); err != nil || json.Unmarshal(text, &list) != nil {
		return nil
	}
	return flattenOutlines(list, "/")
}

// HasGlobal reports whether there is a global service among the definitions, or in their groups.
func HasGlobal(definitions []any) bool {
	return slices.ContainsFunc(outlinesOf(definitions), func(o outline) bool { return o.Mode == definition.Global })
}

const backupLookupTimeout = 5 * time.Second

// NoteEmptyStarts warns about services with backups but no volumes. It is best effort: the deployment reports
// invalid definitions and unreadable locations.
func NoteEmptyStarts(c *cobra.Command, nodes *client.Client, definitions []any) {
	ctx, cancel := context.WithTimeout(c.Context(), backupLookupTimeout)
	defer cancel()
	for _, s := range outlinesOf(definitions) {
		if s.Backup == nil {
			continue
		}
		if volumes, err := GetVolumes(c, nodes, s.ID); err != nil || len(volumes) > 0 {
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
