package service

import (
	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/serviceclient"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
	"muster/node/network/ingress/traffic"
	"muster/offers/tenant"
)

// details holds the data of `muster service show`. The exported fields are its JSON output.
type details struct {
	*marathon.App
	NetworkName string                  `json:"networkName,omitempty"`
	Volumes     []marathon.VolumeSet    `json:"persistentVolumes,omitempty"`
	History     []marathon.Version      `json:"history,omitempty"`
	Usage       *marathon.Usage         `json:"usage,omitempty"`
	Moves       []marathon.Move         `json:"moves,omitempty"`
	Backups     []marathon.BackupStatus `json:"backupStatus,omitempty"`
	Requests    *traffic.Summary        `json:"requests,omitempty"`

	versions   versions
	addresses  marathon.Addresses
	quota      tenant.Quota
	contention [][]string
}

// getDetails reads a service, and then everything else concurrently.
func getDetails(c *cobra.Command, nodes *client.Client, id string) (*details, error) {
	a, err := serviceclient.GetApp(c, nodes, id)
	if err != nil {
		return nil, err
	}

	d := &details{App: a}
	err = cli.Concurrently(
		func() (err error) {
			d.versions, err = getVersions(c, nodes, id)
			return err
		},
		func() (err error) {
			d.Volumes, err = serviceclient.GetVolumes(c, nodes, a.ID)
			return err
		},
		func() (err error) {
			d.Moves, d.Backups, err = getTransfers(c, nodes, a)
			return err
		},
		func() (err error) {
			d.addresses, err = getAddresses(c, nodes, a.ID)
			return err
		},
		func() error {
			d.Usage = getUsage(c, nodes, a)
			d.Requests = getRequests(c, nodes, a)
			return nil
		},
		func() error {
			if !output.WantsJSON(c) {
				d.quota = fetchQuota(c, nodes, a.App)
				d.contention = contentionRows(c, nodes, a.ID)
			}
			return nil
		})
	d.NetworkName = d.addresses.Name
	d.History = d.versions.History
	return d, err
}
