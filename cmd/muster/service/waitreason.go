package service

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"muster/node/client"
	"muster/node/frameworks/services/marathon"
)

// WaitReason explains why a service cannot start an instance. It is zero if the service is not waiting.
type WaitReason struct {
	Code    marathon.WaitReason
	Message string
}

// LacksNode reports whether nodes were found to be unsuitable, which is more than a short delay.
func (r WaitReason) LacksNode() bool {
	return r.Code == marathon.WaitOffersDeclined || r.Code == marathon.WaitUnplaceable
}

// Suffix returns the text to append to the service's status.
func (r WaitReason) Suffix() string {
	if r.Message == "" {
		return ""
	}
	return "; " + r.Message
}

// WaitReasons returns, by service ID, why each queued service is waiting. The reasons only supplement a status, so it
// returns none if the request fails.
func WaitReasons(c *cobra.Command, nodes *client.Client) map[string]WaitReason {
	var queue struct{ Queue []marathon.QueueItem }
	if err := nodes.GetJSON(c.Context(), "/v2/queue?embed=lastUnusedOffers", &queue); err != nil {
		return nil
	}
	out := map[string]WaitReason{}
	for _, q := range queue.Queue {
		out[q.ID()] = WaitReason{q.Reason(), describeWait(q)}
	}
	return out
}

func describeWait(q marathon.QueueItem) string {
	switch q.Reason() {
	case marathon.WaitBackoff:
		return "the next start is delayed after failures"
	case marathon.WaitNoOffers:
		if q.Holders != "" {
			return "no offers received yet; " + q.Holders
		}
		return "no offers received yet: see `muster framework explain marathon`"
	case marathon.WaitOffersDeclined:
		return "no suitable offer on " + describeOffers(q.Unused)
	case marathon.WaitUnplaceable:
		return "no node can ever run it: " + describeOffers(q.Unused)
	}
	return string(q.Reason()) // from a later release
}

func describeOffers(unused []marathon.UnusedOffer) string {
	var parts []string
	for _, u := range unused {
		parts = append(parts, u.Offer.Hostname+" ("+u.Message+")")
	}
	slices.Sort(parts) // the order of offers varies, and a changed message is printed again
	if len(parts) > 5 {
		parts = append(parts[:5], fmt.Sprintf("and %d more", len(parts)-5))
	}
	return strings.Join(parts, ", ")
}
