package service

import (
	"cmp"
	"fmt"
	"net/url"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/cmd/muster/volumeclient"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/storage"
)

// moveRows describes a service's moves and scheduled backups for `service show`.
func moveRows(moves []marathon.Move, backups []marathon.BackupStatus) (rows [][]string) {
	for _, m := range moves {
		rows = append(rows, []string{m.Kind, volumeclient.DescribeMove(m)})
	}
	for _, b := range backups {
		text := "none yet"
		if !b.Time.IsZero() {
			text = fmt.Sprintf("%s ago, %s, %s", output.Since(b.Time), humanize.IBytes(uint64(b.Bytes)), b.Location)
		}
		if b.Recipient != "" {
			text += ", encrypted"
		}
		if b.SameDisk {
			text += ", ON THE VOLUME'S OWN DISK"
		}
		if b.Warning != "" {
			text += "; " + b.Warning
		}
		if b.Lost {
			text = "VOLUME LOST; last backup: " + text
		} else if b.Error != "" {
			text = fmt.Sprintf("FAILED %s ago: %s; last success: %s", output.Since(b.Failed), b.Error, text)
		}
		switch {
		case b.Due && b.Offline:
			text += "; due when the node returns"
		case b.Due && !b.Retry.IsZero():
			text += "; next attempt in " + output.Duration(max(time.Until(b.Retry), 0))
		case b.Due:
			text += "; one is in progress"
		case !b.Next.IsZero():
			text += "; next in " + output.Duration(time.Until(b.Next))
		}
		rows = append(rows, []string{"backup", cmp.Or(storage.GroupVolumePath(b.Service),
			fmt.Sprint("instance ", b.Index)) +
			": " + text})
	}
	return rows
}

// getTransfers returns a service's moves and the state of its scheduled backups.
func getTransfers(
	c *cobra.Command, nodes *client.Client, a *marathon.App,
) ([]marathon.Move, []marathon.BackupStatus, error) {
	if !a.IsResident() && len(a.GroupMounts()) == 0 {
		return nil, nil, nil
	}
	moves, err := volumeclient.GetMoves(c, nodes, a.ID)
	var response struct{ Backups []marathon.BackupStatus }
	if err == nil && a.Backup != nil {
		err = nodes.GetJSON(c.Context(), "/v2/backups?"+url.Values{"service": {a.ID}, "related": {"true"}}.Encode(),
			&response)
	}
	return moves, response.Backups, err
}
